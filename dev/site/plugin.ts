import {
  type Application,
  Converter,
  type DefaultThemeRenderContext,
  FileRegistry,
  IndexEvent,
  JSX,
  KindRouter,
  PageEvent,
  type ProjectReflection,
  type Reflection,
  ReflectionKind,
  RendererEvent,
  type Router,
  type RouterTarget,
} from 'typedoc';
import { readText } from '../lint/source-tree.ts';
import { markColumns } from './code-width.ts';
import { addErrorExamples, addExamples } from './examples.ts';
import { addGoNotes, findGoNames, type GoNames } from './go-names.ts';
import { groupByTask } from './groups.ts';
import { addGuides, type Guide } from './guides.ts';
import { anchorRows, linkCitations, linkErrorRows, linkNames } from './links.ts';
import { extendMarkdown } from './markdown.ts';
import { mergeRaftNode } from './raft-node.ts';
import {
  extendSearch,
  namedRows,
  type PinnedResults,
  pinErrorCodes,
  pinGoNames,
  sections,
} from './search.ts';
import { editSearchScript } from './search-script.ts';
import { addSources, type SourcePage } from './sources.ts';

/** The playground's path within the site. */
export const PLAYGROUND = 'playground.html';

const ERROR_GUIDES = ['docs/reference/errors.md', 'docs/replicas/errors.md'];
/** A priority below that of TypeDoc's own handlers, so that ours run last. */
const AFTER_TYPEDOC = -10_000;
/** Links shown above the navigation on every page. */
const SHORTCUTS = {
  Tutorial: 'docs/getting-started/raft-api.html',
  newRaft: 'functions/quorate.newRaft.html',
  Raft: 'classes/quorate.Raft.html',
  Playground: PLAYGROUND,
};

function links(context: DefaultThemeRenderContext, targets: Record<string, string>): JSX.Element {
  const anchors = Object.entries(targets).map(([text, url]) =>
    JSX.createElement('a', { href: context.relativeURL(url) }, text),
  );
  return JSX.createElement('div', { class: 'shortcuts' }, anchors);
}

/** Returns the classes and constants that correspond to Go's errors. */
function errorsOf(project: ProjectReflection): Reflection[] {
  return project
    .getReflectionsByKind(ReflectionKind.SomeExport)
    .filter(({ name }) => /^Err[A-Z]/.test(name));
}

/** Returns the page of each error code that has one: `ERR_NOT_LEADER` is `ErrNotLeader`. */
function errorPages(project: ProjectReflection, router: Router): Map<string, string> {
  const codeOf = ({ name }: Reflection) => name.replace(/\B[A-Z]/g, '_$&').toUpperCase();
  return new Map(errorsOf(project).map((symbol) => [codeOf(symbol), router.getFullUrl(symbol)]));
}

/** Returns the auto-link targets for error codes, Go-compatible errors and guide paths. */
function linkTargets(project: ProjectReflection, guides: readonly Guide[], router: Router) {
  const targets = new Map<string, string>();
  for (const symbol of errorsOf(project)) {
    const url = router.getFullUrl(symbol);
    targets.set(symbol.name, url);
    if (symbol.parent?.name === 'errors') targets.set(`errors.${symbol.name}`, url);
  }
  for (const { path, url, text } of guides) {
    targets.set(path, url);
    for (const { anchor } of sections(text)) targets.set(`${path}#${anchor}`, `${url}#${anchor}`);
    if (!ERROR_GUIDES.includes(path)) continue;
    for (const { title, anchor } of namedRows(text)) targets.set(title, `${url}#${anchor}`);
  }
  return targets;
}

/** Returns the auto-link targets for option types and their members, such as `Config.localID`. */
function optionTargets(project: ProjectReflection, router: Router): [string, string][] {
  return project
    .getReflectionsByKind(ReflectionKind.Interface)
    .filter((type) => type.isDeclaration())
    .filter(({ name }) => /(Config|Options)$/.test(name))
    .flatMap((type): [string, string][] => [
      [type.name, router.getFullUrl(type)],
      ...(type.children ?? []).map((option): [string, string] => [
        `${type.name}.${option.name}`,
        router.getFullUrl(option),
      ]),
    ]);
}

/** Installs the site plugin. The returned map is filled with guide and section URLs on build. */
export function loadPlugin(app: Application): ReadonlyMap<RouterTarget, string> {
  const { converter, renderer } = app;
  const urls = new Map<RouterTarget, string>();
  let guides: Guide[] = [];
  let sources: SourcePage[] = [];
  let goNames: GoNames = new Map();
  let pinned: PinnedResults = new Map();
  let targets = new Map<string, string>();
  let guideTargets = new Map<string, string>();
  let errorClasses = new Map<string, string>();

  class SiteRouter extends KindRouter {
    protected override getIdealBaseName(reflection: Reflection): string {
      return urls.get(reflection)?.replace(/\.html$/, '') ?? super.getIdealBaseName(reflection);
    }
    override getFullUrl(target: RouterTarget): string {
      return urls.get(target) ?? super.getFullUrl(target);
    }
  }
  renderer.defineRouter('site', SiteRouter);
  app.options.setValue('router', 'site');
  extendMarkdown(app);
  // The default registry refuses links to generated pages. Validation still reports missing files.
  app.files = new FileRegistry();

  converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children ?? []) {
      module.name = `quorate/${module.name}`.replace('/addons/', '/').replace(/\/index$/, '');
    }
  });
  const complete = ({ project }: { project: ProjectReflection }) => {
    guides = addGuides(converter, project);
    sources = addSources(project, [readText('README.md'), ...guides.map(({ text }) => text)]);
    for (const { page, url } of [...guides, ...sources]) urls.set(page, url);
    mergeRaftNode(project);
    groupByTask(project, guides);
    addExamples(converter, project);
    addErrorExamples(project);
    goNames = findGoNames(project);
    addGoNotes(project, goNames);
  };
  converter.on(Converter.EVENT_RESOLVE_END, complete, AFTER_TYPEDOC);

  renderer.on(RendererEvent.BEGIN, ({ project }) => {
    if (!renderer.router) return;
    targets = linkTargets(project, guides, renderer.router);
    errorClasses = errorPages(project, renderer.router);
    for (const { path, url } of sources) targets.set(path, url);
    // In a docstring, `Config` may be the name of a Go type.
    guideTargets = new Map([...targets, ...optionTargets(project, renderer.router)]);
  });
  renderer.on(IndexEvent.PREPARE_INDEX, (index) => {
    extendSearch(index, guides, goNames, urls);
    const errors = guides.filter(({ path }) => ERROR_GUIDES.includes(path));
    if (!renderer.router || errors.length < ERROR_GUIDES.length)
      throw new Error(`cannot index ${ERROR_GUIDES}`);
    const names = pinGoNames(index, goNames, renderer.router, urls);
    pinned = new Map([...names, ...errors.flatMap((guide) => [...pinErrorCodes(index, guide)])]);
  });
  renderer.on(
    RendererEvent.END,
    (site) => editSearchScript(site.outputDirectory, pinned),
    AFTER_TYPEDOC,
  );
  renderer.hooks.on('sidebar.begin', (context) => links(context, SHORTCUTS));
  renderer.hooks.on('content.begin', (context) => {
    const isPlaygroundGuide = context.page.url === 'docs/getting-started/playground.html';
    return links(context, isPlaygroundGuide ? { 'Open the playground': PLAYGROUND } : {});
  });
  renderer.on(PageEvent.END, (page) => {
    // TypeDoc links to the README by directory, which does not work over file://.
    const html = (page.contents ?? '').replace(/href="((?:\.\.?\/)+)(?=[#"])/g, '$&index.html');
    const guide = guides.find(({ url }) => url === page.url);
    let linked = linkCitations(anchorRows(html));
    // Elsewhere, a code links to its row on this page.
    if (guide && ERROR_GUIDES.includes(guide.path))
      linked = linkErrorRows(page.url, linked, errorClasses);
    page.contents = markColumns(linkNames(page.url, linked, guide ? guideTargets : targets));
  });
  return urls;
}
