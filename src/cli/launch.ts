/** What main.ts passes to the program that it loads. */
export interface Launch {
  readonly consoleFolder: string;
  /** Called when a server is ready, or another command begins. May be called again. */
  readonly onStarted: () => void;
}
