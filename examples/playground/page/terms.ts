/** How many colours there are; term 7 has that of term 1 again. Each term has its number, too. */
const COLOURS = 6;

/** The colours of a term, as variables of the style sheet. */
export function colourOf(term: number): Readonly<Record<string, string>> {
  const number = term === 0 ? 0 : ((term - 1) % COLOURS) + 1;
  return { '--strong': `var(--strong-${number})`, '--tint': `var(--tint-${number})` };
}
