// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The address of a VM whose disks are served by `varve serve`, such as `serve:SOCKET#libvirt:web`.
/// The hypervisor is queried each time for the list of disks, and requests for those disks go to
/// the server.
///
/// @param server the address of the server
/// @param guest the address of the VM in its hypervisor
public record GuestAddress(String server, String guest) {
  /// A pool name cannot contain a colon, so this pattern never matches a list of disks.
  private static final Pattern FORM = Pattern.compile("(serve:[^#]+)#([a-z]+:.+)");

  /// Returns null if the address does not have this form.
  public static @Nullable GuestAddress parse(String address) {
    Matcher parts = FORM.matcher(address);
    return parts.matches() ? new GuestAddress(parts.group(1), parts.group(2)) : null;
  }

  @Override
  public String toString() {
    return server + "#" + guest;
  }

  /// The server's API socket.
  Path socket() {
    return ServerAddress.socket(server);
  }
}
