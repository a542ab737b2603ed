import {Api, paginate, split} from "./api.js";
import {unlessMissing} from "./errors.js";
import type {Question} from "./generated/responses.js";
import type {ReadOptions, WaitOptions, WriteOptions} from "./options.js";
import type {Fields} from "./route-types.js";

/** Reads the questions that agents ask of people. */
export class QuestionReader {
  /** @internal */
  protected readonly api: Api;

  /** @internal */
  constructor(api: Api) {
    this.api = api;
  }

  /** Returns a question, or undefined if it does not exist. With `waitMs`, first waits until it is no longer open. */
  get(question: string, options: WaitOptions = {}): Promise<Question|undefined> {
    return unlessMissing("unknown_question", this.wait(question, options));
  }

  /** Lists questions, oldest first. */
  list({open, signal}: ReadOptions&{open?: boolean} = {}): AsyncIterable<Question> {
    return paginate(
        page => this.api.call("GET ~/questions", {query: {...page, open}}, {signal}), page => page.questions);
  }

  /** @internal */
  protected wait(question: string, options: WaitOptions): Promise<Question> {
    const {signal} = options;
    const ask = (waitMs?: number) =>
        this.api.call("GET ~/questions/{question}", {path: {question}, query: {waitMs}}, {signal, waitMs});
    return this.api.poll(options, ask, found => found.state !== "open");
  }
}

/** Asks and answers questions as one agent. */
export class Questions extends QuestionReader {
  /** @internal */
  constructor(api: Api, private readonly agentId: string) {
    super(api);
  }

  /** Asks a person. With `waitMs`, waits for the answer. The question stays open if the wait ends or is aborted. */
  async ask(question: string, options: Fields<"POST ~/questions", "question"> = {}): Promise<Question> {
    const [call, {waitMs, ...fields}] = split(options);
    const asked = await this.api.call("POST ~/questions", {body: {...fields, question, agentId: this.agentId}}, call);
    return waitMs && asked.state === "open" ? this.wait(asked.id, options) : asked;
  }

  /** Answers a question on behalf of a person. */
  answer(question: string, answer: string, options: WriteOptions = {}): Promise<Question> {
    const parts = {path: {question}, body: {answer, agentId: this.agentId}};
    return this.api.call("POST ~/questions/{question}/answer", parts, options);
  }

  /** Withdraws a question that this agent asked. */
  withdraw(question: string, options: WriteOptions = {}): Promise<Question> {
    const parts = {path: {question}, body: {agentId: this.agentId}};
    return this.api.call("POST ~/questions/{question}/withdraw", parts, options);
  }
}
