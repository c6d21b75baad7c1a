// SPDX-License-Identifier: Apache-2.0

import { useEffect, useState } from "react";
import { BASE_PATH } from "./client";
import { queryClient, reloadQueries } from "./queries";
import { transport } from "./transport";

const RECONNECT_MILLIS = 2000;
/** The server sends a heartbeat every 10 seconds. */
const SILENCE_MILLIS = 25_000;
const BATCH_MILLIS = 150;

type Signal = "changed" | "connected" | "disconnected";

/** Reads the server's event stream to its end. The content of an event does not matter. */
async function readOnce(emit: (signal: Signal) => void, signal: AbortSignal, alive: () => void) {
  const headers = { Accept: "text/event-stream" };
  const response = await transport.fetch(
    new Request(`${BASE_PATH}/events`, { headers, signal, cache: "no-store" }),
  );
  if (!response.ok || !response.body) throw new Error(await response.text());
  emit("connected");
  const reader = response.body.pipeThrough(new TextDecoderStream(), { signal }).getReader();
  let partial = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    alive();
    const lines = (partial + part.value).split("\n");
    partial = lines.pop() ?? "";
    if (lines.some((line) => line.startsWith("data:"))) emit("changed");
  }
}

/** Reads the stream, and reconnects to it, until `stop` is aborted. */
async function readStream(emit: (signal: Signal) => void, stop: AbortSignal) {
  while (!stop.aborted) {
    const silence = new AbortController();
    let timer: number | undefined;
    const alive = () => {
      clearTimeout(timer);
      timer = window.setTimeout(
        () => silence.abort(new DOMException("no heartbeat", "TimeoutError")),
        SILENCE_MILLIS,
      );
    };
    alive();
    await readOnce(emit, AbortSignal.any([stop, silence.signal]), alive).catch((error) =>
      console.debug("The event stream failed:", error),
    );
    clearTimeout(timer);
    if (stop.aborted) return;
    emit("disconnected");
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MILLIS));
  }
}

/**
 * A browser opens at most six connections to a server, for all its tabs together, and Cockpit's
 * bridge has about as few threads. So only the tab that holds a lock reads the stream, and it
 * forwards the signals to the others.
 */
function subscribe(receive: (signal: Signal) => void): () => void {
  const stop = new AbortController();
  // Cockpit can be configured to use plain HTTP, where browsers offer no locks.
  if (!navigator.locks) {
    void readStream(receive, stop.signal);
    return () => stop.abort();
  }
  const name = `varve-events ${transport.host()}`;
  const channel = new BroadcastChannel(name);
  channel.onmessage = (event: MessageEvent<Signal>) => receive(event.data);
  function emit(signal: Signal) {
    channel.postMessage(signal);
    receive(signal);
  }
  navigator.locks
    .request(name, { signal: stop.signal }, () => readStream(emit, stop.signal))
    .catch((error: Error) => stop.signal.aborted || reportError(error));
  return () => {
    stop.abort();
    channel.close();
  };
}

let reloading = false;
let stale = false;

/** One reload at a time: a burst of events must not keep cancelling it. */
async function reload() {
  stale = true;
  if (reloading) return;
  reloading = true;
  while (stale) {
    await new Promise((resolve) => setTimeout(resolve, BATCH_MILLIS));
    stale = false;
    await reloadQueries();
  }
  reloading = false;
}

/** Reloads the page's data after each event. Returns false while the stream is disconnected. */
export function useEvents(): boolean {
  const [connected, setConnected] = useState(true);
  useEffect(
    () =>
      subscribe((signal) => {
        setConnected(signal !== "disconnected");
        // The server ends the stream when the login ends. A new stream lacks the earlier events.
        if (signal === "disconnected")
          void queryClient.invalidateQueries({ queryKey: ["session"] });
        else void reload();
      }),
    [],
  );
  return connected;
}
