/** The `npm run platforms` matrix. `docs/reference/supported-platforms.md` lists the same names and settings. */

/** How to build and start the service: bash commands, run in the platform's project directory. */
export interface Launch {
  readonly build?: string;
  readonly start: string;
  /** Kill the process once the service reports. If unset, it must exit on its own with code 0. */
  readonly keepsRunning?: true;
}

export interface Platform extends Launch {
  /** The name used in the documentation. */
  readonly name: string;
  /** Installs `./quorate.tgz` and pinned versions of the tools. */
  readonly install: string;
  /** Project files in addition to `service.js` and its entry point `main.js`. */
  readonly files?: Readonly<Record<string, string>>;
  /** Variants without the documented setting. Each must fail with an error containing `advice`. */
  readonly without?: readonly (Launch & { readonly advice: string })[];
  /** A build without the documented setting that must fail, with `error` in its output. */
  readonly failingBuild?: { readonly build: string; readonly error: string };
}

const npm = (packages = '') => `npm install ./quorate.tgz ${packages}`;
const conda = (what: string) => `micromamba create --yes --quiet -p ./tools -c conda-forge ${what}`;

const ESBUILD = 'esbuild main.js --bundle --platform=node --format=esm --outfile=out/main.js';
const NCC = 'ncc build main.js';
const WEBPACK = 'webpack ./main.js --mode=production --target=node --output-filename=main.cjs';

const NEXT = npm('next@16.5.3 react@19.3.1 react-dom@19.3.1');
const NEXT_EXTERNAL = "serverExternalPackages: ['quorate']";
const NEXT_SETTING = `${NEXT_EXTERNAL},
  outputFileTracingIncludes: { '/*': ['./node_modules/@lmdb/**'] },`;
const NEXT_APP = {
  'app/route.js': "export const GET = () => new Response('ok');",
  'instrumentation.js': `export async function register() {
    if (process.env.NEXT_RUNTIME === 'nodejs') {
      globalThis.service ??= (await import('./service.js')).serve();
    }
  }`,
};

/** Moves the output out of the project, whose node_modules would mask missing dependencies. */
function standalone(setting: string): Required<Launch> {
  return {
    build: `echo "export default { output: 'standalone', ${setting} }" > next.config.js &&
      next build && rm -rf ../standalone && mv .next/standalone ..`,
    start: 'HOSTNAME=127.0.0.1 node ../standalone/server.js',
    keepsRunning: true,
  };
}

const JEST_SETTING = 'NODE_OPTIONS=--experimental-vm-modules';

export const PLATFORMS: readonly Platform[] = [
  {
    name: 'Bun',
    install: `${npm()} && ${conda('bun=1.3.11')}`,
    start: 'tools/bin/bun main.js',
  },
  {
    name: 'Deno',
    install: npm('deno@2.9.10'),
    start: 'deno run --allow-all main.js',
  },
  {
    name: 'pnpm',
    install: 'npx --yes pnpm@12.31.0 add ./quorate.tgz',
    files: {
      'pnpm-workspace.yaml':
        'allowBuilds:\n  koffi: false\n  lmdb: false\n  msgpackr-extract: false\n',
    },
    start: 'node main.js',
  },
  {
    name: "Yarn with Plug'n'Play",
    install: 'npx --yes --package @yarnpkg/cli-dist@4.19.0 yarn add quorate@./quorate.tgz',
    files: { 'yarn.lock': '', '.yarnrc.yml': 'enableGlobalCache: false' },
    start: 'node --require ./.pnp.cjs --loader ./.pnp.loader.mjs main.js',
  },
  {
    name: 'esbuild',
    install: npm('esbuild@0.28.2'),
    build: `${ESBUILD} --external:quorate`,
    start: 'node out/main.js',
    without: [{ build: ESBUILD, start: 'node out/main.js', advice: '--external:quorate' }],
  },
  {
    name: 'ncc',
    install: npm('@vercel/ncc@0.45.0'),
    build: `${NCC} --external quorate --external quorate/replica --external quorate/transport \\
      --external quorate/snapshot --external quorate/worker \\
      --external quorate/store/lmdb --external quorate/typed`,
    start: 'node dist/index.js',
    without: [{ build: NCC, start: 'node dist/index.js', advice: '--external for each' }],
  },
  {
    name: 'webpack',
    install: npm('webpack@5.114.4 webpack-cli@8.0.0'),
    files: {
      'with.js': `export default {
        externals: /^quorate(\\/|$)/,
        externalsType: 'node-commonjs',
      };`,
    },
    build: `${WEBPACK} --config with.js`,
    start: 'node dist/main.cjs',
    without: [{ build: WEBPACK, start: 'node dist/main.cjs', advice: 'externals' }],
  },
  {
    name: 'Next.js standalone',
    install: NEXT,
    files: NEXT_APP,
    ...standalone(NEXT_SETTING),
    failingBuild: { ...standalone(''), error: 'non-ecmascript placeable asset' },
    without: [{ ...standalone(NEXT_EXTERNAL), advice: 'outputFileTracingIncludes' }],
  },
  {
    name: 'Next.js in development',
    install: NEXT,
    files: { ...NEXT_APP, 'next.config.js': `export default { ${NEXT_EXTERNAL} };` },
    start: 'next dev --hostname 127.0.0.1',
    keepsRunning: true,
  },
  {
    name: 'TypeScript in CommonJS',
    install: npm('typescript@7.1.2 @types/node@26.6.13'),
    build: 'tsc --module nodenext --strict --types node service.cts',
    start: `node --eval "require('./service.cjs').serve()"`,
  },
  {
    name: 'Jest',
    install: npm('jest@30.5.2'),
    files: {
      'service.test.js': "import { serve } from './service.js'; test('serves', serve, 120_000);",
    },
    start: `${JEST_SETTING} jest`,
  },
  {
    name: 'pm2',
    install: npm('pm2@7.0.4'),
    start: 'pm2-runtime start main.js --instances 1 --no-autorestart',
    keepsRunning: true,
  },
];
