/** What the harness promises, seen from the page. */
export function add(a: number, b: number): number {
  return a + b;
}

export function keep(key: string, value: string): string | null {
  const before = localStorage.getItem(key);
  localStorage.setItem(key, value);
  return before;
}

export function fail(): never {
  throw new TypeError('as asked');
}

/** Nothing waits for this error: the page itself reports it. */
export function failLater(): Promise<void> {
  return new Promise((resolve) => {
    addEventListener('error', () => resolve(), { once: true });
    setTimeout(fail);
  });
}

export function say(text: string): void {
  console.warn(text);
}
