// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.ops.vm.VmAddresses;
import java.nio.file.Path;
import java.util.Objects;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Turns the arguments of `vm add` into an address.
final class VmAddress {
  private static final Pattern SOCKET = Pattern.compile("(?s)(qmp:|serve:)([^/].*)");

  private VmAddress() {}

  /// @param absolute makes the path of a socket independent of the working directory
  /// @throws UsageException unless exactly one of the three is given
  static String of(
      @Nullable String address,
      @Nullable String qmp,
      @Nullable String libvirt,
      Function<Path, String> absolute) {
    long given = Stream.of(address, qmp, libvirt).filter(Objects::nonNull).count();
    if (given != 1) {
      throw new UsageException(
          "vm add needs exactly one address, not " + given,
          "write: varve vm add NAME --qmp SOCKET, or varve vm add NAME --libvirt DOMAIN");
    }
    if (libvirt != null) {
      return VmAddresses.LIBVIRT + libvirt;
    }
    String text = address == null ? VmAddresses.QMP + qmp : address;
    Matcher socket = SOCKET.matcher(text);
    return socket.matches() ? socket.group(1) + absolute.apply(Path.of(socket.group(2))) : text;
  }
}
