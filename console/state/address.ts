/**
 * Client-side routing. The URL holds the view state as a page name and query parameters. All pages
 * are one level deep, so the same relative URLs work on every page.
 */
import { computed, signal } from "@preact/signals";

export type Params = Readonly<Record<string, string | number | undefined>>;

export const currentUrl = signal(new URL(location.href));
export const currentPage = computed(
  () => currentUrl.value.pathname.split("/").at(-1) || "overview",
);

export function urlParam(name: string): string | undefined {
  return currentUrl.value.searchParams.get(name) || undefined;
}

/** Returns the URL of a page in the current namespace. */
export function pageUrl(name: string, params: Params = {}): string {
  return withParams(`./${name === "overview" ? "" : name}`, {
    namespace: urlParam("namespace"),
    ...params,
  });
}

/** Returns the current URL with some parameters changed. The fragment is preserved. */
export function currentUrlWith(changes: Params): string {
  const { searchParams, hash } = currentUrl.value;
  return pageUrl(currentPage.value, { ...Object.fromEntries(searchParams), ...changes }) + hash;
}

export function navigate(href: string): void {
  const before = currentPage.peek();
  history.pushState({ isInside: true }, "", href);
  currentUrl.value = new URL(location.href);
  if (currentPage.peek() !== before) scrollTo(0, 0);
}

/** Navigates without adding a history entry, for example while the user types in a filter. */
export function replaceUrl(href: string): void {
  history.replaceState(history.state, "", href);
  currentUrl.value = new URL(location.href);
}

/** Goes back in the history, unless that would leave the console. */
export function goBack(): void {
  if (history.state !== null) history.back();
}

export function startRouter(): void {
  addEventListener("popstate", () => (currentUrl.value = new URL(location.href)));
  addEventListener("click", (event) => {
    const { target, ctrlKey, metaKey, shiftKey, altKey, defaultPrevented } = event;
    const href = target instanceof Element ? target.closest("a")?.getAttribute("href") : undefined;
    if (!href?.startsWith("./") || ctrlKey || metaKey || shiftKey || altKey || defaultPrevented)
      return;
    event.preventDefault();
    navigate(href);
  });
}

function withParams(path: string, params: Params): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== "") query.set(name, String(value));
  }
  return query.size === 0 ? path : `${path}?${query}`;
}
