/** Sends the signal from inside the process, so that it arrives before the next statement runs. */
const PRELOAD = `
  const { log } = console;
  console.log = (line) => {
    log(line);
    if (String(line).includes('listening on')) process.kill(process.pid, 'SIGINT');
  };`;

/** Node.js flags that send SIGINT to a server at the moment that it prints "listening on". */
export const INTERRUPT_WHEN_LISTENING = [
  '--import',
  `data:text/javascript,${encodeURIComponent(PRELOAD)}`,
];
