// For an FSM in TypeScript source, here inventory.ts: pass this file's URL in place of the module's.
// It registers tsx in each thread and then imports the FSM. If you deploy compiled JavaScript,
// pass the compiled FSM module there instead.
import { register as registerCommonJS } from 'tsx/cjs/api';
import { register as registerESM } from 'tsx/esm/api';

registerCommonJS();
registerESM();

const { default: createInventory } = await import('./inventory.ts');
export default createInventory;
