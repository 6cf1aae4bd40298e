/** An ObjectStore in memory, with the failures of a network. */
import { CronosError } from "../../src/base/errors.ts";
import type { ObjectStore } from "../../src/ports/objects/object-store.ts";

const PAGE_NAMES = 3;

export class MemoryObjectStore implements ObjectStore {
  readonly url = "memory://test";
  readonly objects = new Map<string, Buffer>();
  requests = 0;
  /** Decides the fate of each request. A "lost" one takes effect, but fails. */
  fault: (method: string, name: string) => "refused" | "lost" | Promise<void> | undefined = () =>
    undefined;

  create(name: string, bytes: Uint8Array) {
    return this.#request("create", name, () => {
      return !this.objects.has(name) && Boolean(this.objects.set(name, Buffer.from(bytes)));
    });
  }

  read(name: string) {
    return this.#request("read", name, () => {
      const bytes = this.objects.get(name);
      return bytes && Buffer.from(bytes);
    });
  }

  list(folder: string, after: string) {
    return this.#request("list", folder, () => {
      const names = this.namesIn(folder).filter((name) => name > after);
      return { names: names.slice(0, PAGE_NAMES), hasMore: names.length > PAGE_NAMES };
    });
  }

  remove(name: string) {
    return this.#request("remove", name, () => void this.objects.delete(name));
  }

  namesIn(folder: string): string[] {
    const names = [...this.objects.keys()].filter((name) => name.startsWith(`${folder}/`));
    return names.map((name) => name.slice(folder.length + 1)).sort();
  }

  async #request<T>(method: string, name: string, run: () => T): Promise<T> {
    this.requests++;
    const fault = await this.fault(method, name);
    if (fault === "refused") throw new CronosError("UNAVAILABLE", "The store is down");
    const result = run();
    if (fault === "lost") throw new CronosError("UNAVAILABLE", "The response was lost");
    return result;
  }
}
