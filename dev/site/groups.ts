import { posix } from 'node:path';
import {
  type ContainerReflection,
  type DeclarationReflection,
  type DocumentReflection,
  type ProjectReflection,
  ReflectionGroup,
} from 'typedoc';
import { arrange, TASKS } from './contents.ts';
import { type Guide, INDEX } from './guides.ts';
import { sections } from './search.ts';

type Member = DeclarationReflection | DocumentReflection;

function setGroups(owner: ContainerReflection, groups: readonly [string, Member[]][]): void {
  owner.groups = groups
    .filter(([, members]) => members.length > 0)
    .map(([title, children]) => Object.assign(new ReflectionGroup(title, owner), { children }));
}

/** Groups the guides by their heading in the index. @throws Error if the index omits a guide */
function groupGuides(guides: readonly Guide[]): [string, Member[]][] {
  const index = guides.find(({ path }) => path === INDEX);
  if (index === undefined) throw new Error(`${INDEX} does not exist`);
  const listed = sections(index.text)
    .slice(1)
    .map(({ title, text }) => {
      const links = [...text.matchAll(/^- \[.*?\]\((.*?)\)/gm)];
      return [title, links.map(([, link = '']) => posix.join('docs', link)).join(' ')];
    });
  const pages = guides.filter((guide) => guide !== index);
  const { groups, rest } = arrange(Object.fromEntries(listed), pages, ({ path }) => path);
  if (rest.length > 0) throw new Error(`${INDEX} does not list ${rest.map(({ path }) => path)}`);
  return [
    // TypeDoc shows the members of the group "none" at the top level.
    ['none', [index.page]],
    ...groups.map(([title, members]): [string, Member[]] => [
      title,
      members.map(({ page }) => page),
    ]),
  ];
}

/** Replaces TypeDoc's default groups. Symbols that contents.ts does not list go under "More". */
export function groupByTask(project: ProjectReflection, guides: readonly Guide[]): void {
  setGroups(project, [...groupGuides(guides), ['API', project.children ?? []]]);

  for (const [path, tasks] of Object.entries(TASKS)) {
    const owner = project.getChildByName(path.split('.'));
    if (!owner?.isDeclaration())
      throw new Error(`contents.ts names ${path}, which is not exported`);
    const { groups, rest } = arrange(tasks, owner.children ?? [], ({ name }) => name);
    setGroups(owner, [...groups, ['More', rest]]);
    // The declaration at the top of an interface's page lists the members in this order.
    owner.children = [...groups.flatMap(([, members]) => members), ...rest];
  }
}
