// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.Parts;
import io.varve.engine.internal.pool.Call;
import io.varve.engine.internal.vm.GuestAddress;
import io.varve.engine.internal.vm.OwnServer;
import io.varve.engine.internal.vm.Runner;
import io.varve.engine.internal.vm.Runners;
import io.varve.engine.internal.vm.VmBook;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Finds the VM behind disks of the server. Its clients do not tell who they are: the VM itself is
/// asked which disks it has from where.
final class ServedGuests {
  private static final String LIBVIRT = "libvirt:";
  private static final Path PROC = Path.of("/proc");

  private final Parts parts;

  ServedGuests(Parts parts) {
    this.parts = parts;
  }

  /// What a VM has from the server of this home.
  List<ServedDisk> served(RunningVm vm) throws IOException {
    Path server = parts.runners().book().server().socket();
    return server == null ? List.of() : GuestAddress.served(vm, server);
  }

  /// Has the server open the disks of a VM that runs. Called without their locks.
  static void keep(VmBook.Entry entry) {
    GuestAddress address = GuestAddress.parse(entry.address());
    try {
      if (address != null) {
        address.keepDisks();
      }
    } catch (VmException _) {
      // The VM or the server is off.
    }
  }

  /// What a VM does that has not connected with the server.
  static VmState stateBehind(VmBook.Entry entry) {
    GuestAddress address = GuestAddress.parse(entry.address());
    if (address == null) {
      return VmState.OFF;
    }
    try (Runner runner = Runners.connect(new VmBook.Entry(address.guest(), address.guest()))) {
      return runner.vm().state();
    } catch (VmException _) {
      return VmState.OFF;
    }
  }

  /// A VM that has its disks from the server is reached by that from now on.
  VmBook.Entry throughServer(VmBook.Entry entry, List<ServedDisk> disks) throws IOException {
    VmBook book = parts.runners().book();
    String server = Objects.requireNonNull(book.server().address());
    book.reachBy(entry, new GuestAddress(server, entry.address()).toString());
    return seen(entry.name(), disks);
  }

  private VmBook.Entry seen(String vm, List<ServedDisk> disks) throws IOException {
    VmBook book = parts.runners().book();
    book.saw(vm, disks.stream().map(ServedDisk::name).toList());
    return book.require(vm);
  }

  /// The same VM as its definition has it. It may open its files itself again, and is reached by
  /// its own program then.
  VmBook.Entry asDefined(VmBook.Entry entry) throws IOException {
    GuestAddress address = GuestAddress.parse(entry.address());
    if (address == null) {
      return entry;
    }
    try (Runner runner = Runners.connect(new VmBook.Entry(address.guest(), address.guest()))) {
      List<ServedDisk> disks = served(runner.vm());
      if (!disks.isEmpty()) {
        return seen(entry.name(), disks);
      }
      if (!runner.vm().disks().isEmpty()) {
        parts.runners().book().reachBy(entry, address.guest());
      }
    } catch (VmException _) {
      // Plain QEMU that is off.
    }
    return parts.runners().book().require(entry.name());
  }

  /// The address of its own program.
  String find(String vm, List<String> disks, Path socket) throws IOException {
    String address = search(vm, disks, socket);
    if (address == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "Varve has the disks of VM '%s', and cannot reach its guest to reset it".formatted(vm),
          "Make it known by its monitor: "
              + addAgain(vm)
              + ". Or shut the VM down, then revert it.");
    }
    return address;
  }

  /// The commands that give Varve the monitor of a VM that it has by its disks alone.
  static String addAgain(String vm) {
    return "varve vm remove %s, then varve vm add %s --libvirt DOMAIN, or --qmp SOCKET"
        .formatted(vm, vm);
  }

  /// True if a revert would reach the guest of this VM to reset it.
  boolean isReached(VmBook.Entry vm) throws IOException {
    Path server = parts.runners().book().server().socket();
    List<String> disks = vm.lastSeen().stream().map(seen -> seen.address()).toList();
    return server == null
        || !OwnServer.is(vm.address())
        || search(vm.name(), disks, server.resolveSibling(DiskHost.NBD_SOCKET)) != null;
  }

  private @Nullable String search(String vm, List<String> disks, Path socket) throws IOException {
    VmBook.Entry entry = parts.runners().book().require(vm);
    GuestAddress own = GuestAddress.parse(entry.address());
    if (own != null) {
      return own.guest();
    }
    for (VmBook.Entry each : parts.runners().book().all()) {
      if (!OwnServer.is(each.address()) && has(each.address(), disks, socket)) {
        return each.address();
      }
    }
    for (long process : processes(socket.toString())) {
      for (String address : Runners.addressesOf(process)) {
        if (has(address, disks, socket)) {
          return address;
        }
      }
    }
    return null;
  }

  /// Whether a VM has the disk. One that got it while it ran has it not in its command line:
  /// libvirt tells, or the VM itself.
  boolean isHad(String disk, Path socket) throws IOException {
    if (!processesWith(disk, socket).isEmpty()) {
      return true;
    }
    for (VmBook.Entry each : parts.runners().book().all()) {
      String guest = programOf(each);
      boolean seen = each.lastSeen().stream().anyMatch(last -> last.address().equals(disk));
      // A snapshot may have its monitor just now.
      if (!OwnServer.is(guest)
          && (has(guest, List.of(disk), socket) || (seen && Call.silent(guest) != null))) {
        return true;
      }
    }
    return false;
  }

  /// See [io.varve.engine.serve.GuestHost#processes].
  List<Long> processesWith(String disk, Path socket) throws IOException {
    List<String> known =
        parts.runners().book().all().stream().map(ServedGuests::programOf).toList();
    Pattern named = asExport(disk);
    List<Long> found = new ArrayList<>();
    for (long process : processes("")) {
      String line = String.valueOf(commandLine(PROC.resolve(Long.toString(process))));
      if ((line.contains(socket.toString()) && named.matcher(line).find())
          || Runners.addressesOf(process).stream()
              .filter(address -> address.startsWith(LIBVIRT) || known.contains(address))
              .anyMatch(address -> has(address, List.of(disk), socket))) {
        found.add(process);
      }
    }
    return found;
  }

  /// Finds a disk in QEMU's options, JSON or URIs. A client may leave the pool out.
  static Pattern asExport(String disk) {
    int name = disk.indexOf('/') + 1;
    return Pattern.compile(
        "(export(name)?=|export['\"]\\s*:\\s*['\"]|:///)(%s)?%s[,?'\"\\x00]"
            .formatted(
                Pattern.quote(disk.substring(0, name)), Pattern.quote(disk.substring(name))));
  }

  private static boolean has(String address, List<String> disks, Path socket) {
    try (Runner runner = Runners.connect(new VmBook.Entry(address, address))) {
      return inUse(runner.vm(), socket).containsAll(disks);
    } catch (IOException | RuntimeException _) {
      // It does not run, or does not answer.
      return false;
    }
  }

  /// The disks that a VM has from this socket; none while it is off.
  static List<String> inUse(RunningVm vm, Path socket) throws VmException {
    return vm.state() == VmState.OFF
        ? List.of()
        : vm.served().stream()
            .filter(disk -> disk.socket().equals(socket))
            .map(ServedDisk::name)
            .toList();
  }

  /// See [io.varve.engine.serve.GuestHost#domains].
  List<String> domains() throws IOException {
    List<String> addresses = new ArrayList<>();
    parts.runners().book().all().forEach(each -> addresses.add(programOf(each)));
    processes("").forEach(process -> addresses.addAll(Runners.addressesOf(process)));
    return addresses.stream().filter(each -> each.startsWith(LIBVIRT)).distinct().toList();
  }

  private static String programOf(VmBook.Entry vm) {
    GuestAddress served = GuestAddress.parse(vm.address());
    return served == null ? vm.address() : served.guest();
  }

  /// Those of QEMU with a text in their command line. A VM that was started with a disk of the
  /// server has the socket there.
  private static List<Long> processes(String text) throws IOException {
    List<Long> found = new ArrayList<>();
    try (var processes = Files.newDirectoryStream(PROC, "[0-9]*")) {
      for (Path process : processes) {
        String line = commandLine(process);
        if (line != null && line.contains("qemu") && line.contains(text)) {
          found.add(Long.parseLong(process.getFileName().toString()));
        }
      }
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
    return found;
  }

  private static @Nullable String commandLine(Path process) {
    try {
      return Files.readString(process.resolve("cmdline"), StandardCharsets.ISO_8859_1);
    } catch (IOException _) {
      // It has ended, or belongs to another user.
      return null;
    }
  }
}
