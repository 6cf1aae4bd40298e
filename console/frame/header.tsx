/** The header of every page: search, namespace, time zone, user and connection status. */
import { silentSince } from "../api/request.ts";
import { Button, Select } from "../parts/button.tsx";
import { open } from "../parts/dialog.tsx";
import { go, link, page } from "../state/address.ts";
import { tick } from "../state/clock.ts";
import { logOut, session } from "../state/session.ts";
import { useShortcuts } from "../state/shortcuts.ts";
import { duration } from "../text/figures.ts";
import { city, offsetOf, viewerZone } from "../text/times.ts";
import { Finder } from "./finder.tsx";
import { innerPages } from "./screens.ts";

export function Header() {
  const { user, isProtected, readOnly, namespace = "", namespaces = [] } = session.value ?? {};
  const find = (): void => open(<Finder />);
  useShortcuts([{ key: "/", label: "search", run: find, isQuiet: true }]);
  const enter = (name: string): void =>
    go(link(innerPages.get(page.value)?.[1] ?? page.value, { namespace: name }));
  const names = [...new Set([namespace, ...namespaces])].sort();
  const place = city(viewerZone);
  const offset = offsetOf(Date.now(), viewerZone);
  return (
    <header>
      <button type="button" class="find" onClick={find}>
        Topic, event, key or screen <kbd>/</kbd>
      </button>
      {readOnly && <b class="badge">Read only</b>}
      {names.length > 1 && (
        <Select
          label="Namespace"
          options={names.map((name) => [name, name] as const)}
          value={namespace}
          onChange={enter}
        />
      )}
      <span>
        <span class="dim">Times</span> {place === offset ? place : `${place}, ${offset}`}
      </span>
      {isProtected && (
        <span>
          {user}{" "}
          <Button kind="link" onClick={logOut}>
            Log out
          </Button>
        </span>
      )}
      <Pulse />
    </header>
  );
}

function Pulse() {
  const since = silentSince.value;
  if (since === undefined) return <span class="live">Live</span>;
  return <b class="bad">No answer for {duration(Math.max(tick.value - since, 1000))}</b>;
}
