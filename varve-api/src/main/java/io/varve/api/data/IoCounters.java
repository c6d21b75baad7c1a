// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("Guest I/O through Varve, and the host I/O that it caused.")
public record IoCounters(
    @Doc("The guest's requests.") GuestCounters guest,
    @Doc("The resulting requests on the host.") HostCounters host) {
  /// The increase since an earlier reading.
  public IoCounters minus(IoCounters before) {
    GuestCounters g = before.guest;
    HostCounters h = before.host;
    return new IoCounters(
        new GuestCounters(
            guest.reads() - g.reads(),
            guest.readBytes() - g.readBytes(),
            guest.writes() - g.writes(),
            guest.writeBytes() - g.writeBytes(),
            guest.discards() - g.discards(),
            guest.flushes() - g.flushes()),
        new HostCounters(
            host.reads() - h.reads(),
            host.readBytes() - h.readBytes(),
            host.writes() - h.writes(),
            host.writeBytes() - h.writeBytes(),
            host.flushes() - h.flushes(),
            host.punches() - h.punches(),
            host.punchedBytes() - h.punchedBytes()));
  }
}
