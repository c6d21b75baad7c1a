// SPDX-License-Identifier: Apache-2.0
import { bridgeTransport } from "../cockpit/bridge";
import { cockpit } from "../cockpit/cockpit";

/** How the page reaches the server. Every request and download must use it. */
export type Transport = {
  fetch: (request: Request) => Promise<Response>;
  /** The target of a link that downloads from this path of the server. */
  downloadUrl: (path: string) => string;
  /** Distinguishes the servers that one origin can reach. */
  host: () => string;
};

const direct: Transport = {
  // biome-ignore lint/style/noRestrictedGlobals: the only direct use
  fetch: (request) => fetch(request),
  downloadUrl: (path) => path,
  host: () => location.host,
};

export const transport = cockpit ? bridgeTransport(cockpit) : direct;
