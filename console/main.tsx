/** Starts the console. */
import { render } from "preact";
import { App } from "./frame/app.tsx";
import { followLinks } from "./state/address.ts";
import { followNamespace } from "./state/session.ts";
import { listenForShortcuts } from "./state/shortcuts.ts";

followLinks();
followNamespace();
listenForShortcuts();
render(<App />, document.body);
