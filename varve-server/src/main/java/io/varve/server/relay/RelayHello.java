// SPDX-License-Identifier: Apache-2.0
package io.varve.server.relay;

import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.UUID;

/// The first message of a relay stream.
///
/// @param server changes with each start of the relaying server
/// @param lane stays the same when a stream replaces a broken one
public record RelayHello(UUID migration, UUID disk, UUID server, UUID lane) {
  /// True if the requests of `earlier` may be repeated on this stream, so that it must have ended.
  public boolean supersedes(RelayHello earlier) {
    return disk.equals(earlier.disk)
        && (lane.equals(earlier.lane) || !server.equals(earlier.server));
  }

  void write(DataOutput out) throws IOException {
    out.writeByte(RelayProtocol.VERSION);
    for (UUID id : List.of(migration, disk, server, lane)) {
      out.writeLong(id.getMostSignificantBits());
      out.writeLong(id.getLeastSignificantBits());
    }
  }

  /// Reads what follows the version.
  static RelayHello read(DataInput in) throws IOException {
    return new RelayHello(id(in), id(in), id(in), id(in));
  }

  private static UUID id(DataInput in) throws IOException {
    return new UUID(in.readLong(), in.readLong());
  }
}
