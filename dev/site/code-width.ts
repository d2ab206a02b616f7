/** Gives each code block the length of its longest line as `--columns`, for site.css. */
export function markColumns(html: string): string {
  return html.replace(/<pre>(<code.*?<\/code>)/gs, (_, code: string) => {
    const lines = code.split(/<br\/>|\n/).map((line) => line.replace(/<[^>]*>/g, ''));
    const columns = Math.max(...lines.map((line) => line.replace(/&#?\w+;/g, '&').length));
    return `<pre style="--columns: ${columns}">${code}`;
  });
}
