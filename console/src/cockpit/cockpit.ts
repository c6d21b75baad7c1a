// SPDX-License-Identifier: Apache-2.0

export type ResponseHead = { command: string; status: number; headers: Record<string, string> };
export type Failure = { problem?: string | null; message?: string };

type ChannelEvents = { control: ResponseHead; message: Uint8Array; close: Failure };

export type Channel = {
  addEventListener<K extends keyof ChannelEvents>(
    type: K,
    listener: (event: Event, detail: ChannelEvents[K]) => void,
  ): void;
  send(data: Uint8Array): void;
  control(message: { command: "done" }): void;
  close(problem?: string): void;
};

/** The part of Cockpit's base1/cockpit.js that the console uses. */
export type Cockpit = {
  channel(options: object): Channel;
  spawn(words: string[], options: object): Promise<string>;
  user(): Promise<{ name: string }>;
  transport: {
    host: string;
    csrf_token: string;
    uri(suffix: string): string;
    control(command: "notify", options: object): void;
  };
  hidden: boolean;
  addEventListener(type: "visibilitychange", listener: () => void): void;
};

/** Defined only in Cockpit, whose copy of index.html loads that script. */
export const cockpit = (globalThis as { cockpit?: Cockpit }).cockpit;
