/**
 * Runs a module and this package in a separate JavaScript realm, as Jest and Vitest's `vmThreads`
 * do. In that realm, classes such as Error and Uint8Array differ from the ones Node's modules use.
 *
 *   node --experimental-vm-modules own-realm.js <source of the module>
 *
 * The module imports the package as "cronosdb".
 */
import { readFileSync } from "node:fs";
import { createContext, SourceTextModule, SyntheticModule } from "node:vm";
import type { Context, Module } from "node:vm";

const packageUrl = new URL("../../src/index.js", import.meta.url).href;

/** The Node globals to copy into the realm, which has its own ECMAScript built-ins. */
const nodeGlobals = `
  AbortController AbortSignal Buffer Event EventTarget TextDecoder TextEncoder URL
  clearImmediate clearInterval clearTimeout console performance process queueMicrotask
  setImmediate setInterval setTimeout`
  .trim()
  .split(/\s+/);

class Realm {
  readonly #context: Context;
  readonly #modules = new Map<string, Promise<Module>>();

  constructor() {
    const globals = nodeGlobals.map((name) => [name, Reflect.get(globalThis, name)] as const);
    this.#context = createContext(Object.fromEntries(globals));
  }

  async run(source: string): Promise<void> {
    const module = this.#compile(source, import.meta.url);
    await module.link((specifier, { identifier }) => this.#load(specifier, identifier));
    await module.evaluate();
  }

  #load(specifier: string, from: string): Promise<Module> {
    const isOurs = specifier === "cronosdb" || specifier.startsWith(".");
    const url = specifier === "cronosdb" ? packageUrl : new URL(specifier, from).href;
    const key = isOurs ? url : specifier;
    const known = this.#modules.get(key);
    if (known !== undefined) return known;
    const loaded = isOurs
      ? Promise.resolve(this.#compile(readFileSync(new URL(url), "utf8"), url))
      : this.#wrap(specifier);
    this.#modules.set(key, loaded);
    return loaded;
  }

  #compile(source: string, identifier: string): SourceTextModule {
    return new SourceTextModule(source, {
      context: this.#context,
      identifier,
      initializeImportMeta: (meta) => Object.assign(meta, { url: identifier }),
      importModuleDynamically: async (specifier) => {
        const module = await this.#load(specifier, identifier);
        if (module.status === "unlinked") {
          await module.link((each, { identifier: from }) => this.#load(each, from));
        }
        if (module.status === "linked") await module.evaluate();
        return module;
      },
    });
  }

  /** Loads a built-in module or a dependency in the main realm and re-exports it. */
  async #wrap(specifier: string): Promise<Module> {
    const exported = (await import(specifier)) as Readonly<Record<string, unknown>>;
    const names = Object.keys(exported);
    const module = new SyntheticModule(
      names,
      () => names.forEach((name) => module.setExport(name, exported[name])),
      { context: this.#context, identifier: specifier },
    );
    return module;
  }
}

await new Realm().run(process.argv[2] ?? "");
