import { render } from 'preact';
import { App } from './app.tsx';
import { ignoreStrayClicks } from './double-clicks.ts';
import { Player } from './player.ts';

const player = new Player();
const open = (): Promise<void> => player.open(location.hash);
ignoreStrayClicks();
addEventListener('hashchange', () => void open());
void open().then(() => {
  document.body.replaceChildren();
  render(<App player={player} />, document.body);
});
