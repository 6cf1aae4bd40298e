/** The agent's loop. Each reply of the model is stored, so a run that continues does not ask again. */
import { defineWorkflow } from "cronosdb";
import type { Flow, StepRun } from "cronosdb";
import { tools } from "./tools.ts";

export interface ToolCall {
  tool: string;
  input: string;
}

export interface Message {
  role: "user" | "assistant" | "tool";
  text: string;
  call?: ToolCall;
}

/** Streams a reply to `onText`. Returns the tool to call, or undefined if the reply is the answer. */
export type Model = (request: {
  messages: readonly Message[];
  tools: readonly { name: string; description: string }[];
  signal: AbortSignal;
  onText: (text: string) => void;
}) => Promise<ToolCall | undefined>;

const TURNS_MAX = 50;
export const APPROVAL_MS = 86_400_000;

export function defineAgent(model: Model) {
  return defineWorkflow("agent", async (flow, question: string) => {
    const messages: Message[] = [{ role: "user", text: question }];
    for (let turn = 1; turn <= TURNS_MAX; turn++) {
      const reply = await flow.step(`model-${turn}`, (step) => ask(model, messages, step), {
        timeoutMs: 120_000,
      });
      if (reply.call === undefined) return reply.text;
      messages.push(reply, { role: "tool", text: await callTool(flow, reply.call, turn) });
    }
    throw new Error(`The model has not answered after ${TURNS_MAX} turns`);
  });
}

async function ask(
  model: Model,
  messages: Message[],
  { write, signal }: StepRun,
): Promise<Message> {
  let reply = "";
  const onText = (text: string) => {
    reply += text;
    // Writes keep their order, and the step waits for them before it ends.
    void write({ text });
  };
  const call = await model({ messages, tools, signal, onText });
  return { role: "assistant", text: reply, call };
}

async function callTool(flow: Flow, call: ToolCall, turn: number): Promise<string> {
  const tool = tools.find(({ name }) => name === call.tool);
  if (tool === undefined) return `There is no tool named ${call.tool}.`;
  if (tool.needsApproval) {
    // Each call has its own signal, so that a late or repeated click cannot approve the next call.
    const approval = `approval-${turn}`;
    const text = `Allow ${tool.name}(${call.input})?`;
    await flow.step(`request-${turn}`, ({ write }) => write({ text, approval }));
    const isApproved = await flow.waitFor<boolean>(approval, { timeoutMs: APPROVAL_MS });
    if (!isApproved) return "The request was not approved.";
  }
  return flow.transact(`tool-${turn}`, (tx) => tool.run(tx, call.input));
}
