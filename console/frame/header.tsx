/** The header of every page: search, namespace, time zone, user and connection status. */
import { unreachableSince } from "../api/request.ts";
import { Button, Select } from "../parts/button.tsx";
import { openDialog } from "../parts/dialog.tsx";
import { navigate, pageUrl, currentPage } from "../state/address.ts";
import { currentTime } from "../state/clock.ts";
import { logOut, session } from "../state/session.ts";
import { useShortcuts } from "../state/shortcuts.ts";
import { formatDuration } from "../text/numbers.ts";
import { zoneCityName, formatUtcOffset, viewerZone } from "../text/times.ts";
import { GoToDialog } from "./finder.tsx";
import { detailPages } from "./screens.ts";

export function Header() {
  const { user, isProtected, readOnly, namespace = "", namespaces = [] } = session.value ?? {};
  const find = (): void => openDialog(<GoToDialog />);
  useShortcuts([{ key: "/", label: "search", run: find, isQuiet: true }]);
  const enter = (name: string): void =>
    navigate(
      pageUrl(detailPages.get(currentPage.value)?.[1] ?? currentPage.value, { namespace: name }),
    );
  const names = [...new Set([namespace, ...namespaces])].sort();
  const place = zoneCityName(viewerZone);
  const offset = formatUtcOffset(Date.now(), viewerZone);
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
      <ConnectionStatus />
    </header>
  );
}

function ConnectionStatus() {
  const since = unreachableSince.value;
  if (since === undefined) return <span class="live">Live</span>;
  return (
    <b class="bad">No answer for {formatDuration(Math.max(currentTime.value - since, 1000))}</b>
  );
}
