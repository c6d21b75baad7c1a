// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The address of a VM that has its disks from Varve's own server, as `serve:SOCKET#libvirt:web`.
/// Which ones is asked of the VM each time; what is to be done with them is told to the server.
///
/// @param server its address
/// @param guest the address of the VM's own program
public record GuestAddress(String server, String guest) {
  /// No name of a pool has a colon, so that this is no list of disks.
  private static final Pattern FORM = Pattern.compile("(serve:[^#]+)#([a-z]+:.+)");

  /// Null for any other address.
  public static @Nullable GuestAddress parse(String address) {
    Matcher parts = FORM.matcher(address);
    return parts.matches() ? new GuestAddress(parts.group(1), parts.group(2)) : null;
  }

  @Override
  public String toString() {
    return server + "#" + guest;
  }

  /// The disks that a VM has from the server with this socket for its API. Its clients have another
  /// one beside it.
  public static List<ServedDisk> served(RunningVm vm, Path socket) throws VmException {
    return vm.served().stream()
        .filter(disk -> Objects.equals(disk.socket().getParent(), socket.getParent()))
        .toList();
  }

  /// The VM with those disks of the server.
  RunningVm connect() throws VmException {
    List<String> disks;
    try (RunningVm vm = VmLinks.connect(guest)) {
      disks = names(vm);
    }
    if (disks.isEmpty()) {
      throw new VmGoneException("it has no disk from varve serve any more", null);
    }
    return new ServedGuest(this, VmLinks.connect(server + "#" + String.join(",", disks)));
  }

  /// That of the server's API.
  Path socket() {
    return Path.of(server.substring(server.indexOf(':') + 1));
  }

  private List<String> names(RunningVm vm) throws VmException {
    return served(vm, socket()).stream().map(ServedDisk::name).toList();
  }

  /// Where the guest runs, its disks are in use, also before it has connected. The server opens
  /// them then, so that the caller has no lock of theirs.
  public void keepDisks() throws VmException {
    List<String> disks;
    try (RunningVm vm = VmLinks.connect(guest)) {
      disks = vm.state() == VmState.OFF ? List.of() : names(vm);
    }
    if (!disks.isEmpty()) {
      try (RunningVm all = VmLinks.connect(server)) {
        all.keep(disks);
      }
    }
  }
}
