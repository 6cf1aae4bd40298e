/** Describes one setting of `cronosdb serve`. declaration.ts lists all settings. */
import type * as z from "zod";

export interface SettingDeclaration {
  /** The placeholder for the value in help texts, such as "path" or "duration". */
  readonly form: string;
  readonly default: string;
  readonly help: string;
  /** Parses the text (or the file's JSON value); its error says what was expected. */
  readonly check: z.ZodType;
  /** A duration or size without a unit gets a warning if it is below this number. */
  readonly plausibleMin?: number;
  /** Whether the value must be redacted in all messages. */
  readonly isSecret?: boolean;
  /**
   * Whether an invalid value must be omitted from error messages, because it may contain a secret.
   */
  readonly mayHaveSecret?: boolean;
  /** The value to use if the flag is given without a value. */
  readonly unnamed?: string;
  /**
   * Whether a running server can reload the setting. "if on" allows changes except from or to the
   * default, which means off. If omitted, a change needs a restart.
   */
  readonly reload?: "yes" | "if on";
}
