/**
 * A proxy handler that fills its empty target with the enumerable members of a source, each when it
 * is first read. Unlike getters on a prototype, the result can be spread, listed and modified like a
 * plain object.
 */
export class LazyCopy implements ProxyHandler<Record<string, unknown>> {
  readonly #source: object;
  readonly #memberOf: (name: string) => unknown;
  #isComplete = false;

  constructor(source: object, memberOf: (name: string) => unknown) {
    this.#source = source;
    this.#memberOf = memberOf;
  }

  get(target: Record<string, unknown>, name: string | symbol): unknown {
    if (typeof name === "string" && !this.#isComplete && !(name in target) && name in this.#source)
      target[name] = this.#memberOf(name);
    return Reflect.get(target, name);
  }

  has(target: Record<string, unknown>, name: string | symbol): boolean {
    return name in this.#complete(target);
  }

  ownKeys(target: Record<string, unknown>): (string | symbol)[] {
    return Reflect.ownKeys(this.#complete(target));
  }

  getOwnPropertyDescriptor(target: Record<string, unknown>, name: string | symbol) {
    return Reflect.getOwnPropertyDescriptor(this.#complete(target), name);
  }

  deleteProperty(target: Record<string, unknown>, name: string | symbol): boolean {
    return Reflect.deleteProperty(this.#complete(target), name);
  }

  preventExtensions(target: Record<string, unknown>): boolean {
    return Reflect.preventExtensions(this.#complete(target));
  }

  #complete(target: Record<string, unknown>): Record<string, unknown> {
    if (this.#isComplete) return target;
    for (const name in this.#source) if (!(name in target)) target[name] = this.#memberOf(name);
    this.#isComplete = true;
    return target;
  }
}
