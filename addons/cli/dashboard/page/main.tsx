import { render } from 'preact';
import { App } from './app.tsx';

// A new token means that the CLI restarted, so sample serials restart at 1.
addEventListener('hashchange', () => location.reload());
// A click opens, changes or closes the confirmation dialog, so the second click of a double-click
// would hit a button that the operator has not seen.
const ignoreRepeatedClick = (event: MouseEvent): void => {
  if (event.detail > 1) event.stopPropagation();
};
addEventListener('click', ignoreRepeatedClick, { capture: true });
render(<App />, document.body);
