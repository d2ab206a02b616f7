import type { JSX } from 'preact';
import { type Group, groupsOf, type Picture, type Server, votersOf } from '../world/picture.ts';
import { namesOf } from '../world/story.ts';
import type { Player } from './player.ts';

interface Judgement {
  readonly title: string;
  readonly why: string;
  readonly isAble: boolean;
}

/** What a group of servers can do, and why. */
function judge({ servers, votes, needed, all, isMajority: isAble }: Group): Judgement {
  const names = namesOf(servers.map(({ id }) => id));
  const leader = servers.find(({ role }) => role === 'leader');
  const count = `${votes} of ${all}`;
  if (isAble && leader !== undefined) {
    const why = `They are ${count} servers, a majority, and ${leader.id} leads them.`;
    return { title: `${names} go on.`, why, isAble };
  }
  if (isAble) {
    const why = `They hear no leader, but ${count} servers are a majority.`;
    return { title: `${names} will elect a leader.`, why, isAble };
  }
  const subject = servers.length === 1 ? 'It is' : 'They are';
  const why =
    `${subject} ${count}, and a decision needs ${needed}. ` + `Only one side can have ${needed}.`;
  if (leader === undefined) return { title: `${names} cannot go on.`, why, isAble };
  return { title: `${leader.id} thinks that it still leads.`, why, isAble };
}

interface SituationProps {
  readonly picture: Picture;
  readonly player: Player;
  readonly leader: Server | null;
}

/** How things stand, why, and what one could try next. */
export function Situation({ picture, player, leader }: SituationProps): JSX.Element {
  const groups = groupsOf(picture);
  const voters = votersOf(picture);
  const [whole] = groups;
  if (player.problem !== '')
    return <Card judgements={[{ title: player.problem, why: '', isAble: false }]} />;
  if (player.trace !== null) {
    const why = 'It is over, so nothing can be changed. Go through its time below.';
    return (
      <Card judgements={[{ title: 'This is a recorded run.', why, isAble: true }]}>
        <button type="button" class="main" onClick={() => player.closeFiles()}>
          Close it
        </button>
      </Card>
    );
  }
  if (player.session.isOver) {
    const why = 'A run has two minutes. Go back in its time below, or begin a new run above.';
    return <Card judgements={[{ title: 'This run is over.', why, isAble: true }]} />;
  }
  if (groups.length > 1) {
    return (
      <Card judgements={groups.slice(0, 3).map(judge)}>
        <button type="button" class="main" onClick={() => void player.act({ do: 'heal' })}>
          Mend the network
        </button>
      </Card>
    );
  }
  if (whole === undefined || !whole.isMajority) {
    const why =
      `${whole?.votes ?? 0} of ${voters.length} servers run, and ${whole?.needed ?? 0} are ` +
      'needed to decide anything.';
    return <Card judgements={[{ title: 'The cluster stands still.', why, isAble: false }]} />;
  }
  if (leader === null) {
    const why = `The servers elect a leader. It needs ${whole.needed} of ${voters.length} votes.`;
    return <Card judgements={[{ title: 'Nobody leads at the moment.', why, isAble: true }]} />;
  }
  const others = whole.servers.filter(({ id }) => id !== leader.id).map(({ id }) => id);
  const count = `${whole.needed} of ${voters.length}`;
  const title = `${leader.id} leads, and ${namesOf(others)} follow.`;
  const why =
    'They all keep the letters that clients write: A, B, C … ' +
    `A letter is decided when ${count} servers have it. What if the leader is gone?`;
  return (
    <Card judgements={[{ title, why, isAble: true }]}>
      <button
        type="button"
        class="main"
        onClick={() => void player.act({ do: 'part', servers: [leader.id] })}
      >
        Cut {leader.id} off
      </button>
    </Card>
  );
}

interface CardProps {
  readonly judgements: readonly Judgement[];
  readonly children?: JSX.Element;
}

/** What is to be said, of each group when there are several. Its button keeps the focus. */
function Card({ judgements, children }: CardProps): JSX.Element {
  const areSeveral = judgements.length > 1;
  return (
    <div class={areSeveral ? 'card groups' : 'card'}>
      {judgements.map(({ title, why, isAble }) => (
        <div key={title} class={isAble ? 'what able' : 'what unable'}>
          <p class="title">
            {areSeveral && <span aria-hidden="true">{isAble ? '✓ ' : '✗ '}</span>}
            {title}
          </p>
          <p>{why}</p>
        </div>
      ))}
      {children !== undefined && <div class="do">{children}</div>}
    </div>
  );
}
