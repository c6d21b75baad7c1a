// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from "react";
import { BASE_PATH } from "./client";
import { queryClient, reloadQueries } from "./queries";

const RECONNECT_MILLIS = 2000;
const BATCH_MILLIS = 150;
/** The name of the lock and of the channel. */
const SHARED = "varve-events";

type Signal = "changed" | "connected" | "disconnected";

/** Reads the server's event stream, and reconnects to it, until `stop` is aborted. */
function readStream(emit: (signal: Signal) => void, stop: AbortSignal): Promise<void> {
  let source: EventSource;
  let retry: number | undefined;
  function connect() {
    source = new EventSource(`${BASE_PATH}/events`);
    source.onmessage = () => emit("changed");
    source.onopen = () => emit("connected");
    source.onerror = () => {
      source.close();
      emit("disconnected");
      retry = window.setTimeout(connect, RECONNECT_MILLIS);
    };
  }
  return new Promise((resolve) => {
    if (stop.aborted) return resolve();
    connect();
    stop.addEventListener("abort", () => {
      source.close();
      clearTimeout(retry);
      resolve();
    });
  });
}

/**
 * A browser opens at most six connections to a server, for all its tabs together. So only the tab
 * that holds a lock reads the stream, and it forwards the signals to the others.
 */
function subscribe(receive: (signal: Signal) => void): () => void {
  const channel = new BroadcastChannel(SHARED);
  channel.onmessage = (event: MessageEvent<Signal>) => receive(event.data);
  const stop = new AbortController();
  function emit(signal: Signal) {
    channel.postMessage(signal);
    receive(signal);
  }
  navigator.locks
    .request(SHARED, { signal: stop.signal }, () => readStream(emit, stop.signal))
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
