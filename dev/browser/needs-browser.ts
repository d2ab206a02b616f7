import process from 'node:process';
import { beforeEach } from 'vitest';
import { BROWSER, ENDPOINT_VARIABLE } from './profile.ts';

const REASON = `needs ${BROWSER}: install it, or set ${BROWSER.toUpperCase()}_PATH`;

beforeEach(({ skip }) => skip(process.env[ENDPOINT_VARIABLE] === undefined, REASON));
