/**
 * Replaces a module's integer constants with their values, within that module.
 *
 * The bundler turns each top-level `const` into a `var`. V8 then loads it and checks its type at
 * every use, which costs up to a tenth of the time of a GET.
 */
import { runInThisContext } from "node:vm";
import { transform } from "esbuild";

const declaration = /^(export )?const (\w+) = ([-\w *+<()]+);$/gm;
const name = /\b[A-Za-z_]\w*/g;

/** The module as JavaScript with a source map; undefined if it has no such constants. */
export async function withConstantsInlined(
  source: string,
  sourcefile: string,
): Promise<string | undefined> {
  const values = new Map<string, string>();
  let rest = source;
  for (const {
    0: line,
    1: exported,
    2: constant = "",
    3: expression = "",
    index,
  } of source.matchAll(declaration)) {
    const value = integerOf(expression, values);
    const isInTemplate = source.slice(0, index).split("`").length % 2 === 0;
    if (value === undefined || isInTemplate) continue;
    values.set(constant, String(value));
    // Without its declaration the name is a global one, which esbuild can replace.
    const own = `${constant}_`;
    const kept = exported ? `const ${own} = ${value}; export { ${own} as ${constant} };` : "";
    const at = index + rest.length - source.length;
    rest = rest.slice(0, at) + kept + rest.slice(at + line.length);
  }
  if (values.size === 0) return undefined;
  const { code } = await transform(rest, {
    loader: "ts",
    define: Object.fromEntries(values),
    sourcefile,
    sourcemap: "inline",
    sourcesContent: false,
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  return code;
}

/** The value of arithmetic on literals and known constants. */
function integerOf(expression: string, known: ReadonlyMap<string, string>): number | undefined {
  if (expression.match(name)?.some((each) => !known.has(each)) === true) return undefined;
  const arithmetic = expression.replaceAll(name, (each) => `(${known.get(each)})`);
  const value: unknown = runInThisContext(arithmetic);
  return Number.isSafeInteger(value) && !Object.is(value, -0) ? (value as number) : undefined;
}
