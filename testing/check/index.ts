/** Checks whether the answers that clients got are linearizable. */
export type { Answer, Operation, SequentialModel, Step } from './history.ts';
export {
  type KeyValueInput,
  type KeyValueOperation,
  type KeyValueOutput,
  keyValueModel,
} from './key-value-model.ts';
export {
  type CheckOptions,
  checkLinearizable,
  type LinearizabilityReport,
} from './linearizability.ts';
