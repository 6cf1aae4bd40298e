/** Starts the console. */
import { render } from "preact";
import { App } from "./frame/app.tsx";
import { startRouter } from "./state/address.ts";
import { startSessionRefresh } from "./state/session.ts";
import { listenForShortcuts } from "./state/shortcuts.ts";

startRouter();
startSessionRefresh();
listenForShortcuts();
render(<App />, document.body);
