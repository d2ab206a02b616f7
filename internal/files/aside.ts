/** Where `quorate reset` moves old files: each reset has a directory in it. */
export const ASIDE = 'aside';
