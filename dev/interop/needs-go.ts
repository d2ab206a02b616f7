import { spawnSync } from 'node:child_process';
import { beforeEach } from 'vitest';

const hasGo = spawnSync('go', ['version']).status === 0;

beforeEach(({ skip }) => skip(!hasGo, 'needs Go'));
