// SPDX-License-Identifier: Apache-2.0

import { bridgeTransport } from "../cockpit/bridge";
import { cockpit } from "../cockpit/cockpit";
import { pageKey, signedUrl } from "./login";

/** How the page reaches the server. Every request and download must use it. */
export type Transport = {
  fetch: (request: Request) => Promise<Response>;
  /** The target of a link that downloads from this path of the server. */
  downloadUrl: (path: string) => Promise<string>;
  /** Distinguishes the servers that one origin can reach. */
  host: () => string;
};

const direct: Transport = {
  fetch: (request) => {
    // Before a login, its presence shows that the request is not from another site.
    request.headers.set("X-Varve-Console", pageKey() || "none");
    // biome-ignore lint/style/noRestrictedGlobals: the only direct use
    return fetch(request);
  },
  downloadUrl: signedUrl,
  host: () => location.host,
};

export const transport = cockpit ? bridgeTransport(cockpit) : direct;
