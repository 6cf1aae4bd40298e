/** What main.ts passes to the program that it loads. */
export interface Launch {
  readonly consoleFolder: string;
  /** The program of a thread that nodes of a cluster have. */
  readonly leaseProgram: string;
  /** Called when a server is ready, or another command begins. May be called again. */
  readonly onStarted: () => void;
}
