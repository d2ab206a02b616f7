/** Decodes base64. Returns `undefined` if the text is invalid. */
export function base64ToBytes(text: string): Uint8Array | undefined {
  try {
    // Not `fromBase64`: stores open before the version check, and an old Node.js would then report
    // every snapshot as corrupt.
    return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
  } catch {
    return undefined;
  }
}
