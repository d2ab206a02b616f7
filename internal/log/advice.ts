/**
 * How advice begins a line to be typed. Without the flag, npx would download a package of this name
 * when it is run outside of the service's directory.
 */
export const QUORATE = 'npx --no-install quorate';
