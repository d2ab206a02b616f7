import { useEffect, useRef } from 'preact/hooks';
import { type Frame, leaderOf, type Name } from '../world/frame.ts';
import type { Player } from './player.ts';

/** Deselecting a server removes its buttons, so move focus from them to the server. */
export function focusSelectedServer(): void {
  if (document.activeElement?.closest('.actions.server')) {
    document.querySelector<SVGElement>('.node.selected')?.focus();
  }
}

/** Installs the global keyboard shortcuts, which are inactive in inputs and selects. */
export function useKeys(player: Player, frame: Frame, select: (id: Name | null) => void): void {
  const shown = useRef(frame);
  shown.current = frame;
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      const { target, key } = event;
      if (event.ctrlKey || event.metaKey || event.altKey) return;
      if (target instanceof HTMLInputElement || target instanceof HTMLSelectElement) return;
      // Space activates the focused control.
      if (key === ' ' && target instanceof Element && target.closest('button, summary')) return;
      const leader = leaderOf(shown.current);
      const shortcuts: Readonly<Record<string, () => void>> = {
        ' ': () => {
          player.isPlaying = !player.isPlaying;
        },
        ArrowRight: () => player.step(true),
        ArrowLeft: () => player.step(false),
        Escape: () => {
          focusSelectedServer();
          select(null);
        },
        r: () => {
          player.showsDetails = !player.showsDetails;
        },
        w: () => void player.act({ do: 'write', server: null }),
        m: () => void player.act({ do: 'heal' }),
        c: () => {
          if (leader !== null) void player.act({ do: 'part', servers: [leader.id] });
        },
      };
      const server = /^[1-7]$/.test(key) ? `n${key}` : null;
      if (server !== null) select(server);
      else if (Object.hasOwn(shortcuts, key)) shortcuts[key]?.();
      else return;
      event.preventDefault();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, [player, select]);
}
