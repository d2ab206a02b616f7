/** Reads what the author of a member list meant by a key that quorate does not have. */
import { editDistance } from './edit-distance.ts';

/** Reduces spellings such as `isVoter` and `Non-Voter` to one lowercase word. */
export function keyWord(key: string): string {
  return key.toLowerCase().replaceAll(/^is|[^a-z]/g, '');
}

/** Returns whether a field asks for a vote, or `null` if it is about something else. */
export function wantsVote(word: string, value: unknown): boolean | null {
  const text = String(value).toLowerCase();
  if (word === 'suffrage') return text === '0' || text === 'voter';
  if (word === 'role' && /^(non.?voter|learner)$/.test(text)) return false;
  const isSet = !['false', '0', 'no', ''].includes(text);
  if (/^vot(er?|ing)$/.test(word)) return isSet;
  const isNegative = /^(nonvoting|learner|readreplica)$/.test(word);
  return isNegative || editDistance(word, 'nonvoter') <= 2 ? !isSet : null;
}
