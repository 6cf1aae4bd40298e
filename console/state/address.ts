/**
 * The address is the state: the name of a page, and parameters. Pages are one level deep, so that
 * the same relative addresses hold on all of them.
 */
import { computed, signal } from "@preact/signals";

export type Params = Readonly<Record<string, string | number | undefined>>;

export const address = signal(new URL(location.href));
export const page = computed(() => address.value.pathname.split("/").at(-1) || "overview");

export function param(name: string): string | undefined {
  return address.value.searchParams.get(name) || undefined;
}

/** To a page, in the same namespace. */
export function link(name: string, params: Params = {}): string {
  return withParams(`./${name === "overview" ? "" : name}`, {
    namespace: param("namespace"),
    ...params,
  });
}

/** To this page, with some parameters changed. What is behind # stays. */
export function here(changes: Params): string {
  const { searchParams, hash } = address.value;
  return link(page.value, { ...Object.fromEntries(searchParams), ...changes }) + hash;
}

export function go(href: string): void {
  const before = page.peek();
  history.pushState({ isInside: true }, "", href);
  address.value = new URL(location.href);
  if (page.peek() !== before) scrollTo(0, 0);
}

/** Without an entry in the history, as for each letter that is typed. */
export function replace(href: string): void {
  history.replaceState(history.state, "", href);
  address.value = new URL(location.href);
}

/** Never out of the console. */
export function goBack(): void {
  if (history.state !== null) history.back();
}

export function followLinks(): void {
  addEventListener("popstate", () => (address.value = new URL(location.href)));
  addEventListener("click", (event) => {
    const { target, ctrlKey, metaKey, shiftKey, altKey, defaultPrevented } = event;
    const href = target instanceof Element ? target.closest("a")?.getAttribute("href") : undefined;
    if (!href?.startsWith("./") || ctrlKey || metaKey || shiftKey || altKey || defaultPrevented)
      return;
    event.preventDefault();
    go(href);
  });
}

function withParams(path: string, params: Params): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== "") query.set(name, String(value));
  }
  return query.size === 0 ? path : `${path}?${query}`;
}
