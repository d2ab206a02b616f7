import { type ChannelLike, newMessageStreamLayer } from 'quorate/transport/message';
import { ask, serveEcho } from './echo.ts';

// A worker that a page can dial, and that dials the page. Only here is this a channel.
const self: ChannelLike = Object(globalThis);
const layer = newMessageStreamLayer({ address: 'worker' });
void serveEcho(layer);
await layer.connect(self).opened;
await ask(layer, 'page', 1_000_000);
