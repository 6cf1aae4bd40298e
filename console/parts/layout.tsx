/** The basic layout components: headings, sections, tabs, and loading and error states. */
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { NO_RESPONSE_CODE } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";
import type { Poll } from "../state/poll.ts";
import { formatCount } from "../text/numbers.ts";
import { Button } from "./button.tsx";

interface Titled {
  readonly title: ComponentChildren;
  /** The action buttons of a page heading, or the content of a section. */
  readonly children?: ComponentChildren;
}

/** Renders the page heading. `name` overrides `title` in the browser tab and history. */
export function PageHeading({ title, name, children }: Titled & { readonly name?: string }) {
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
          {title} {figure !== undefined && <span class="dim">{formatCount(figure)}</span>}
        </a>
      ))}
    </nav>
  );
}

/** Renders a list of labelled values and omits the empty ones. */
export function PropertyList({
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

export function EmptyState({ children }: { readonly children: ComponentChildren }) {
  return <div class="empty">{children}</div>;
}

export function Code({ children, kind }: { readonly children: string; readonly kind?: "error" }) {
  return (
    <pre class={kind} tabIndex={0}>
      {children}
    </pre>
  );
}

/** Shows an error message inline, with an optional retry button. */
export function ErrorMessage({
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

/**
 * Renders a poll's value, or its loading or error state. Stale data stays visible while the server
 * is unreachable, and the header shows for how long.
 */
export function PollResult<T>({ poll, children }: LoadedProps<T>) {
  const { value, error, load, refresh } = poll;
  if (load === undefined) return <EmptyState>You do not have permission to view this.</EmptyState>;
  if (error !== undefined && (value === undefined || error.code !== NO_RESPONSE_CODE)) {
    return <ErrorMessage error={error} retry={refresh} />;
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
