/** The menu: the screens that the user may see. */
import { Fragment } from "preact";
import { pageUrl, currentPage } from "../state/address.ts";
import { useApiPoll } from "../state/poll.ts";
import { session } from "../state/session.ts";
import { formatCount } from "../text/numbers.ts";
import { allowedScreens, detailPages } from "./screens.ts";

export function Menu() {
  const { value: stats } = useApiPoll("getStats", {}, 10_000);
  const open = detailPages.get(currentPage.value)?.[1] ?? currentPage.value;
  const shown = allowedScreens();
  // Server statistics cover all namespaces, so they are shown only if there is just one.
  const isAlone = session.value?.namespaces.length === 1;
  const figures: Readonly<Record<string, number | undefined>> = isAlone
    ? { topics: stats?.topics, "dead-letters": stats?.deadLetters, schedules: stats?.schedules }
    : {};
  return (
    <nav class="menu" aria-label="Screens">
      <Brand />
      {shown.map(([name, { title, section }], at) => (
        <Fragment key={name}>
          {section !== (shown[at - 1]?.[1].section ?? "") && <span class="section">{section}</span>}
          <a href={pageUrl(name)} aria-current={name === open ? "page" : undefined}>
            {title}{" "}
            {!!figures[name] && (
              <span class={name === "dead-letters" ? "bad" : "dim"}>
                {formatCount(figures[name])}
              </span>
            )}
          </a>
        </Fragment>
      ))}
      <span class="version">
        {session.value?.node} · {session.value?.version}
      </span>
    </nav>
  );
}

export function Brand() {
  return (
    <span class="brand">
      <svg width="16" height="16" aria-hidden="true">
        <path class="done" d="M0 9h2.5v5H0zM3.5 6H6v8H3.5z" />
        <path class="now" d="M7.25 0h1.5v16h-1.5z" />
        <path class="due" d="M10 3h2.5v11H10zM13.5 7H16v7h-2.5z" />
      </svg>
      CronosDB
    </span>
  );
}
