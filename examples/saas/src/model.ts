/** What all features share. */
export const day = 86_400_000;

export type Plan = "trial" | "free" | "pro" | "suspended";

export interface User {
  _id: string;
  plan: Plan;
}

export interface Note {
  user: string;
  text: string;
}
