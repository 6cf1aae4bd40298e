/** The warnings and hints that accompany a result. They are worded as in Prometheus. */
import type { Positioned } from "../syntax/syntax-error.ts";

type Level = "warning" | "info";

const MESSAGES_PER_LEVEL_MAX = 10;

export class Annotations {
  readonly #messages = { warning: new Set<string>(), info: new Set<string>() };

  add(level: Level, at: Positioned, text: string): void {
    const messages = this.#messages[level];
    if (messages.size >= MESSAGES_PER_LEVEL_MAX) return;
    messages.add(`PromQL ${level}: ${text} (${at.position})`);
  }

  list(level: Level): string[] {
    return [...this.#messages[level]];
  }
}
