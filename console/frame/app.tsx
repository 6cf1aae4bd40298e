/** The root component, which renders the menu, header and footer around the current page. */
import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { unreachableSince, toApiError } from "../api/request.ts";
import { Button } from "../parts/button.tsx";
import { closeDialog, currentDialog } from "../parts/dialog.tsx";
import { EmptyState, PageHeading, Loading, ErrorMessage } from "../parts/layout.tsx";
import { currentPage, urlParam } from "../state/address.ts";
import { notice } from "../state/notices.ts";
import { loadSession, session, sessionError } from "../state/session.ts";
import { Header } from "./header.tsx";
import { KeyboardShortcuts } from "./keyboard.tsx";
import { Login } from "./login.tsx";
import { Menu } from "./menu.tsx";
import { allowedScreens, detailPages, screens } from "./screens.ts";

export function App() {
  const { value: error } = sessionError;
  if (session.value === undefined) {
    return (
      <main class="alone">
        {error ? <ErrorMessage error={error} retry={loadSession} /> : <Loading />}
      </main>
    );
  }
  if (session.value.user === undefined) return <Login />;
  return (
    <div class={unreachableSince.value === undefined ? "app" : "app stale"}>
      <a class="skip" href="#main" onClick={skip}>
        Skip to content
      </a>
      <Menu />
      <Header />
      <Content key={`${currentPage.value} ${urlParam("namespace")}`} />
      <KeyboardShortcuts />
      {currentDialog.value}
      <Notice />
      <svg class="unseen" aria-hidden="true">
        <pattern
          id="hatch"
          width="4"
          height="4"
          patternUnits="userSpaceOnUse"
          patternTransform="rotate(45)"
        >
          <rect class="selected" width="4" height="4" />
          <rect class="due" width="1.8" height="4" />
        </pattern>
      </svg>
    </div>
  );
}

/** Focuses the content without following the link, because the URL fragment is used for routing. */
function skip(event: Event): void {
  event.preventDefault();
  document.querySelector("main")?.focus();
}

let hasShownPage = false;

function Content() {
  const main = useRef<HTMLElement>(null);
  const [fault, reset] = useErrorBoundary();
  useEffect(() => {
    // Moving the focus makes screen readers announce the new page, and Tab continues from there.
    if (hasShownPage) main.current?.focus({ preventScroll: true });
    hasShownPage = true;
    return closeDialog;
  }, []);
  const named = screens.get(currentPage.value);
  const first = currentPage.value === "overview" ? allowedScreens()[0]?.[1] : undefined;
  const Page =
    (named?.isAllowed() ? named : first)?.Page ?? detailPages.get(currentPage.value)?.[0];
  return (
    <main ref={main} id="main" tabIndex={-1}>
      {fault ? (
        <ErrorMessage error={toApiError(fault)} retry={reset} />
      ) : Page ? (
        <Page />
      ) : (
        <>
          <PageHeading title={named?.title ?? "Page not found"} />
          <EmptyState>
            {named ? "You do not have permission to view this." : "Choose a page from the menu."}
          </EmptyState>
        </>
      )}
    </main>
  );
}

function Notice() {
  const { value } = notice;
  return (
    <div role="status" class="notices">
      {value && (
        <p class={value.isError ? "problem" : undefined}>
          {value.text}{" "}
          {value.isError && <Button onClick={() => (notice.value = undefined)}>Close</Button>}
        </p>
      )}
    </div>
  );
}
