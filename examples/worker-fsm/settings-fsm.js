// An FSM that announces every change on a MessagePort; see settings-watch.js.
import { json } from 'node:stream/consumers';

export default ({ changes }) => {
  let settings = new Map();
  return {
    get: (key) => settings.get(key),
    apply(log) {
      const { key, value } = JSON.parse(Buffer.from(log.data).toString());
      settings.set(key, value);
      changes.postMessage(null);
    },
    snapshot() {
      const bytes = Buffer.from(JSON.stringify([...settings]));
      return { persist: (sink) => sink.write(bytes), release() {} };
    },
    async restore(reader) {
      settings = new Map(await json(reader));
      changes.postMessage(null);
    },
  };
};
