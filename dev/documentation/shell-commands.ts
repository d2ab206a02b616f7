/** Finds commands that work in Bash on Linux, but not when they are pasted into zsh on a Mac. */
import { codeBlocks, docCommentBlocks } from './code-blocks.ts';

const PROGRAM =
  '(?:np[mx]|pnpm|node|quorate|curl|openssl|kubectl|docker|pm2|git|go|source|kill|cd|cp|mv|rm|ls|' +
  'chown|chmod|tar|sed|grep|date|stat|base64|sha256sum|timeout(?= \\d)|systemctl|journalctl) ';
const QUOTED_COMMAND = new RegExp(
  `\`(${PROGRAM}[^\`\\n]*)\`|"((?:np[mx]|quorate) [\\w-][^"\\n]*)"`,
  'g',
);
/** A command on a line of its own, in a comment, a string or a help text. */
const COMMAND_LINE =
  /^(?: \* {4,}| {2}|.*['`](?:\\n)?(?:\$ | {2}))((?:np[mx]|node|quorate|curl) [^`\n]*?)(?:['`]\)?[,;])?$/gm;

function matches(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, ...groups]) => groups.join(''));
}

/** Returns the commands in a page, a source file or the output of a program. */
export function commandsIn(path: string, source: string): string[] {
  const isPage = path.endsWith('.md');
  const text = /\.(tsx?|mjs)$/.test(path)
    ? source.replace(/\$\{QUORATE\}/g, 'quorate').replace(/\$\{[^}]*\}/g, 'VALUE')
    : source;
  // The blocks in numbered steps are indented.
  const blocks = isPage
    ? codeBlocks(path, text.replace(/^[ >]+(?=```)/gm, ''))
    : docCommentBlocks(path, text);
  const inBlocks = blocks.flatMap((block) => {
    if (block.language === 'console') return matches(block.text, /^ *\w*\$ (.*)$/gm);
    return /^(sh|bash|zsh|shell)$/.test(block.language) ? [block.text] : [];
  });
  const onLines = isPage ? [] : matches(text, COMMAND_LINE);
  return [...inBlocks, ...matches(text, QUOTED_COMMAND), ...onLines];
}

const NOT_ON_MACOS = [
  /-copy_extensions|openssl .*-(noenc|not_before|not_after)\b/,
  /\bsed (.* )?-i\b|\bgrep (.* )?-\w*P|\bdate (.* )?-d\b|\bstat (.* )?-c\b|\bbase64 (.* )?-w/,
  /(^|[;&|(]) *(cp|mv|rm|ls|ln|du|df|chown|chmod|mkdir|mktemp|head|tail|date|sed) [^;&|\n]*--\w/m,
  /(^|[;&|(]) *(timeout|sha256sum|nproc) /m,
  // In zsh, this prints whole lines.
  /\bjobs -p/,
];

/** A variable is one word if the page assigns it one, or loops over it. */
function isOneWord(name: string, page: string): boolean {
  return new RegExp(`\\b${name}=[^\\s"'\`]|\\bfor ${name} in `).test(page);
}

/** Returns what goes wrong with a command, which stands in `page`. */
export function faultsOf(command: string, page = command): string[] {
  const strings = /\\.|'[^']*'|"(?:\\.|[^"\\])*"/gs;
  const expanded = command.replace(strings, (text) => (text.startsWith('"') ? text : '_'));
  const unquoted = command.replace(strings, '_');
  // zsh does split the output of a command. Capitals or a flag in brackets are a synopsis.
  const bare = unquoted.replace(/\$\(echo [^)]*\)| \[[A-Z-][^\]]*\]/g, ' _');
  const variables = matches(bare, /(?<=\s)\$\{?([A-Za-z_]\w*)\}?(?=[\s;)]|$)/g);
  const faults = {
    'zsh passes a comment as arguments': /(^|\s)#/.test(bare),
    'zsh refuses a pattern that matches no file': /(?<![$:])\?|\[[^\s[]|[=:]\S*\*/.test(bare),
    'an interactive shell expands "!"': /(?<!\$)![^\s=(]/.test(expanded),
    'zsh does not split a variable into words':
      variables.some((name) => !isOneWord(name, page)) || /\$\{\w+:?[+-][^}]*\s/.test(bare),
    'zsh reads a modifier or a subscript': /\$\w+(:[aAcehlPqQrstu]|\[)/.test(expanded),
    'macOS lacks this program or flag': NOT_ON_MACOS.some((pattern) => pattern.test(unquoted)),
  };
  return Object.entries(faults).flatMap(([fault, isPresent]) => (isPresent ? [fault] : []));
}
