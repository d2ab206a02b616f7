/** Number of term colors. They repeat, so term 7 has the same color as term 1. */
const COLORS = 6;

/** Returns a term's colors as CSS variables. */
export function colorOf(term: number): Readonly<Record<string, string>> {
  const number = term === 0 ? 0 : ((term - 1) % COLORS) + 1;
  return { '--strong': `var(--strong-${number})`, '--tint': `var(--tint-${number})` };
}
