// SPDX-License-Identifier: Apache-2.0
import type { Transport } from "../api/transport";
import { createStore } from "../ui/store";
import type { Channel, Cockpit, Failure } from "./cockpit";

export const SOCKET = "/run/varve/varve-api.sock";

/** A frame of Cockpit's WebSocket holds at most 128 KiB. */
const FRAME_BYTES = 64 << 10;

/** Why the latest request did not reach the server: limited access, or nothing listens. */
export const bridgeProblem = createStore<"access-denied" | "not-found" | null>(null);

export const errorOf = ({ problem, message }: Failure) =>
  new Error(message || problem || "the connection was closed");

/** Sends HTTP to the server's Unix socket through Cockpit's bridge, as root. */
export function bridgeTransport(cockpit: Cockpit): Transport {
  // Known after the first request, and so before the page shows any download.
  let login = "";

  // The bridge of Cockpit 287 leaves a request open if the server dies during it. So all requests
  // end when one finds no server or times out.
  const open = new Set<Channel>();

  const options = (method: string, path: string, headers: Record<string, string> = {}) => ({
    payload: "http-stream2",
    host: cockpit.transport.host,
    unix: SOCKET,
    superuser: "require",
    method,
    path,
    headers: { ...headers, Host: "varve", "Varve-Reported-Login": encodeURIComponent(login) },
  });

  async function send(request: Request): Promise<Response> {
    login ||= (await cockpit.user()).name;
    const content = new Uint8Array(await request.arrayBuffer());
    request.signal.throwIfAborted();
    const { pathname, search } = new URL(request.url);
    const channel = cockpit.channel({
      ...options(request.method, pathname + search, Object.fromEntries(request.headers)),
      binary: true,
    });
    open.add(channel);
    request.signal.addEventListener("abort", () =>
      channel.close(request.signal.reason?.name === "TimeoutError" ? "timeout" : "cancelled"),
    );
    const body = new ReadableStream<Uint8Array>({
      start(controller) {
        channel.addEventListener("message", (_, data) => controller.enqueue(data));
        // Refers to the request, whose signal stops working once it is garbage collected.
        channel.addEventListener("close", (_, end) =>
          end.problem
            ? controller.error(request.signal.reason ?? errorOf(end))
            : controller.close(),
        );
      },
      cancel: () => channel.close("cancelled"),
    });
    return new Promise((resolve, reject) => {
      channel.addEventListener("control", (_, { command, status, headers }) => {
        if (command !== "response") return;
        bridgeProblem.update(() => null);
        resolve(new Response(status === 204 ? null : body, { status, headers }));
      });
      channel.addEventListener("close", (_, end) => {
        const { problem } = end;
        if (problem === "access-denied" || problem === "not-found")
          bridgeProblem.update(() => problem);
        reject(errorOf(end));
        open.delete(channel);
        if (problem === "not-found" || problem === "timeout")
          for (const each of open) each.close("disconnected");
      });
      for (let at = 0; at < content.length; at += FRAME_BYTES)
        channel.send(content.slice(at, at + FRAME_BYTES));
      channel.control({ command: "done" });
    });
  }

  /**
   * An external channel: cockpit-ws streams the response to the browser, with the server's status
   * and headers. A guest's file must never be rendered in Cockpit's origin, where it could act as
   * root, so the channel asks for an attachment as well.
   */
  async function downloadUrl(path: string): Promise<string> {
    const channel = {
      ...options("GET", path),
      binary: "raw",
      external: { "content-type": "application/octet-stream", "content-disposition": "attachment" },
    };
    const { pathname } = new URL(cockpit.transport.uri(`channel/${cockpit.transport.csrf_token}`));
    return `${pathname}?${btoa(JSON.stringify(channel))}`;
  }

  return { fetch: send, downloadUrl, host: () => cockpit.transport.host };
}
