import { expect, it } from 'vitest';
import { parseSearchDomains } from './search-domains.ts';

it.each([
  ['nameserver 10.0.0.1\nsearch a.test\tb.test.\r\n', 'host', undefined, ['a.test', 'b.test.']],
  ['search a.test\ndomain b.test # c.test\n#search d.test', 'host', undefined, ['b.test']],
  ['search .\n', 'host.a.test', undefined, []],
  ['', 'host.a.test', undefined, ['a.test']],
  ['', 'host', undefined, []],
  ['search a.test', 'host', 'b.test c.test', ['b.test', 'c.test']],
])('reads the search domains of %j on %s with LOCALDOMAIN=%s', (file, host, override, domains) => {
  expect(parseSearchDomains(file, host, override)).toEqual(domains);
});
