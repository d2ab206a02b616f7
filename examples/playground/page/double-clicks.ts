/** Buttons whose second click undoes the first. */
const TOGGLE = '[aria-pressed], .play';

/**
 * A click can replace the button under the pointer, so the second click of a double-click would
 * trigger an action that nobody chose. Lets a click repeat only on a toggle, or on a button that
 * has not changed.
 */
export function ignoreStrayClicks(): void {
  let first: { readonly button: Element; readonly label: string | null } | null = null;
  const onClick = (event: MouseEvent): void => {
    const button = event.target instanceof Element ? event.target.closest('button') : null;
    if (event.detail <= 1) first = button && { button, label: button.textContent };
    else if (button !== first?.button) event.stopPropagation();
    else if (button.textContent !== first.label && !button.matches(TOGGLE)) event.stopPropagation();
  };
  addEventListener('click', onClick, { capture: true });
}
