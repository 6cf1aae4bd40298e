/** What pages are made of. */
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { NO_ANSWER } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";
import type { Poll } from "../state/poll.ts";
import { count } from "../text/figures.ts";
import { Button } from "./button.tsx";

interface Titled {
  readonly title: ComponentChildren;
  /** What can be done. */
  readonly children?: ComponentChildren;
}

/** `name`: for the browser's tab and history, if the title is a sentence. */
export function Head({ title, name, children }: Titled & { readonly name?: string }) {
  const tab = name ?? String(title);
  useEffect(() => void (document.title = `${tab} · CronosDB`), [tab]);
  return (
    <div class="head">
      <h1>{title}</h1>
      <div class="actions">{children}</div>
    </div>
  );
}

export function Section({
  title,
  aside,
  children,
}: Titled & { readonly aside?: ComponentChildren }) {
  return (
    <section>
      <div class="head">
        <h2>{title}</h2>
        <div class="actions">{aside}</div>
      </div>
      {children}
    </section>
  );
}

export interface Tab {
  readonly title: string;
  readonly href: string;
  readonly isOpen: boolean;
  readonly figure?: number | undefined;
}

export function Tabs({ label, tabs }: { readonly label: string; readonly tabs: readonly Tab[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map(({ title, href, isOpen, figure }) => (
        <a href={href} aria-current={isOpen ? "page" : undefined}>
          {title} {figure !== undefined && <span class="dim">{count(figure)}</span>}
        </a>
      ))}
    </nav>
  );
}

/** Those without a value are left out. */
export function Facts({
  facts,
}: {
  readonly facts: readonly (readonly [string, ComponentChildren])[];
}) {
  const shown = facts.filter(([, value]) => value !== undefined && value !== false && value !== "");
  return (
    <dl class="facts">
      {shown.map(([name, value]) => (
        <div>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Empty({ children }: { readonly children: ComponentChildren }) {
  return <div class="empty">{children}</div>;
}

export function Code({ children, kind }: { readonly children: string; readonly kind?: "error" }) {
  return (
    <pre class={kind} tabIndex={0}>
      {children}
    </pre>
  );
}

/** The server's own words, in the part that has failed. */
export function Problem({
  error,
  retry,
}: {
  readonly error: ApiError;
  readonly retry?: () => void;
}) {
  return (
    <p class="problem" role="alert">
      <span>{error.message}</span> {error.code !== "" && <code>{error.code}</code>}{" "}
      {retry && <Button onClick={retry}>Try again</Button>}
    </p>
  );
}

interface LoadedProps<T> {
  readonly poll: Poll<T>;
  readonly children: (value: T) => ComponentChildren;
}

/** Old data stays while the server is silent; the head of the page says how old it is. */
export function Loaded<T>({ poll, children }: LoadedProps<T>) {
  const { value, error, load, refresh } = poll;
  if (load === undefined) return <Empty>You do not have permission to view this.</Empty>;
  if (error !== undefined && (value === undefined || error.code !== NO_ANSWER)) {
    return <Problem error={error} retry={refresh} />;
  }
  return value === undefined ? <Loading /> : <>{children(value)}</>;
}

export function Loading() {
  return (
    <p class="loading" aria-busy="true">
      Loading…
    </p>
  );
}
