/**
 * The packages of text and geo search. They are loaded at their first use, because building their
 * tables takes about 20 ms and most databases never need them. In the bundle, require() is the
 * bundler's own (tools/bundle.ts).
 *
 * Stored index entries depend on their results, so package.json names exact versions.
 */
import { createRequire } from "node:module";
import type { s2 } from "s2js";

const require = createRequire(import.meta.url);

export type Stemmer = (word: string) => string;

/**
 * The Snowball stemmers by language. English uses another package, because Orama has only the older
 * Porter algorithm.
 */
export const stemmers: Readonly<Record<string, () => Stemmer>> = {
  danish: () => require("@orama/stemmers/danish").stemmer,
  dutch: () => require("@orama/stemmers/dutch").stemmer,
  english: () => require("porter2").stem,
  finnish: () => require("@orama/stemmers/finnish").stemmer,
  french: () => require("@orama/stemmers/french").stemmer,
  german: () => require("@orama/stemmers/german").stemmer,
  hungarian: () => require("@orama/stemmers/hungarian").stemmer,
  italian: () => require("@orama/stemmers/italian").stemmer,
  norwegian: () => require("@orama/stemmers/norwegian").stemmer,
  portuguese: () => require("@orama/stemmers/portuguese").stemmer,
  romanian: () => require("@orama/stemmers/romanian").stemmer,
  russian: () => require("@orama/stemmers/russian").stemmer,
  spanish: () => require("@orama/stemmers/spanish").stemmer,
  swedish: () => require("@orama/stemmers/swedish").stemmer,
  turkish: () => require("@orama/stemmers/turkish").stemmer,
};

let loadedS2: typeof s2 | undefined;

export function loadS2GeometryLibrary(): typeof s2 {
  // Load the production build directly, because the package's entry point would also bring its
  // development build into the bundle.
  return (loadedS2 ??= require("s2js/dist/s2js.cjs.production.min.js").s2 as typeof s2);
}
