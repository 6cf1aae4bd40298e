/**
 * Lists the shell's output formats.
 *
 *   table   human-readable, with local times, truncated to the terminal width;
 *           expanded mode prints one column per line
 *   json    one object per line, as the server returned it
 *   csv     comma-separated with a header, times in UTC
 *   raw     tab-separated without a header, times in UTC
 */

export const outputFormats = ["table", "json", "csv", "raw"] as const;
export type OutputFormat = (typeof outputFormats)[number];
