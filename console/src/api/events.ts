// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from "react";
import { BASE_PATH } from "./client";
import { queryClient, refresh } from "./queries";

const RECONNECT_MILLIS = 2000;
const BATCH_MILLIS = 150;

/** Reloads the page's data after each event. Returns false while the stream is disconnected. */
export function useEvents(): boolean {
  const [connected, setConnected] = useState(true);
  useEffect(() => {
    let source: EventSource | undefined;
    let retry: number | undefined;
    let reloading = false;
    let stale = false;

    // One reload at a time: a burst of events must not keep cancelling it.
    async function reload() {
      stale = true;
      if (reloading) return;
      reloading = true;
      while (stale) {
        await new Promise((resolve) => setTimeout(resolve, BATCH_MILLIS));
        stale = false;
        await refresh();
      }
      reloading = false;
    }

    function connect(again: boolean) {
      source = new EventSource(`${BASE_PATH}/events`);
      source.onmessage = reload;
      source.onopen = () => {
        setConnected(true);
        if (again) void reload();
      };
      source.onerror = () => {
        source?.close();
        setConnected(false);
        // The server ends the stream when the login ends.
        void queryClient.invalidateQueries({ queryKey: ["session"] });
        retry = window.setTimeout(() => connect(true), RECONNECT_MILLIS);
      };
    }

    connect(false);
    return () => {
      source?.close();
      clearTimeout(retry);
    };
  }, []);
  return connected;
}
