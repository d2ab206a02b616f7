/** True on Node.js itself, and false in a browser or on a runtime that imitates Node.js. */
export function isNodeJS(): boolean {
  const versions = globalThis.process?.versions;
  // Bundlers can replace `process` with a stub.
  if (versions === undefined || globalThis.process.getBuiltinModule === undefined) return false;
  // These report a Node.js version too, but embed a different engine build and TLS library.
  return !('bun' in versions || 'deno' in versions || 'electron' in versions);
}
