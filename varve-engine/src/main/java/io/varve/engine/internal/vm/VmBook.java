// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.journal.Args;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// How the VMs of this host are reached: a small file for each in the folder `vms` of the home.
/// Which disks a VM has is asked each time; what it had last is noted for when it cannot be asked.
///
/// May be called from any thread and process: a file is made whole or not at all.
public final class VmBook {
  private static final String FOLDER = "vms";
  private static final String NO_ID = "-";
  private static final String DAMAGED = "damaged:";
  private static final String EXPECTED = "expected";

  private final Path folder;
  private final Function<String, Optional<UUID>> ids;

  /// A disk that a VM had.
  ///
  /// @param id null where none was noted. Another disk may have the address since; the id tells.
  public record Seen(String address, @Nullable UUID id) {}

  /// A VM by name.
  ///
  /// @param address `scheme:where`, see [io.varve.engine.vm.VmLink]
  /// @param lastSeen the disks that it had when it was last asked, for a VM that is off and has no
  ///   definition stored
  /// @param id see [io.varve.engine.vm.VmIdentity]; null until the VM has been reached, and for
  ///   kinds of VM that have none
  public record Entry(String name, String address, List<Seen> lastSeen, @Nullable String id) {
    public Entry(String name, String address) {
      this(name, address, List.of(), null);
    }

    /// The address of the program that runs its guest, also if Varve serves its disks.
    public String guestAddress() {
      GuestAddress served = GuestAddress.parse(address);
      return served == null ? address : served.guest();
    }

    /// True if its hypervisor stores a definition that names its disks.
    public boolean hasDefinition() {
      return VmLinks.storesDefinitions(guestAddress());
    }

    /// True if its file is empty or malformed. Such a VM is listed as unreachable, and can be
    /// removed or added again; other VMs are not affected.
    public boolean isDamaged() {
      return address.startsWith(DAMAGED);
    }

    void requireIntact() throws VmException {
      if (isDamaged()) {
        throw new VmException(
            "the record of VM '%s' is empty or damaged: %s"
                .formatted(name, address.substring(DAMAGED.length())),
            ("Register it again: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET. Or remove the"
                    + " record: varve vm remove %s.")
                .formatted(name, name));
      }
    }
  }

  /// @param ids the id of the disk that has an address
  public VmBook(Path home, Function<String, Optional<UUID>> ids) {
    this.folder = home.resolve(FOLDER);
    this.ids = ids;
  }

  /// All of them, by name.
  public List<Entry> all() throws IOException {
    List<Entry> entries = new ArrayList<>();
    if (Files.isDirectory(folder)) {
      try (DirectoryStream<Path> files =
          Files.newDirectoryStream(folder, file -> !isHidden(file))) {
        for (Path file : files) {
          entries.add(read(file));
        }
      }
    }
    entries.sort(Comparator.comparing(Entry::name));
    return entries;
  }

  /// Varve's own server is found by its address.
  public Optional<Entry> find(String name) throws IOException {
    if (ServerAddress.is(name)) {
      return Optional.of(new Entry(name, name));
    }
    Path file = folder.resolve(name);
    return Files.exists(file) ? Optional.of(read(file)) : Optional.empty();
  }

  public Entry require(String name) throws IOException {
    return find(name)
        .orElseThrow(() ->
            new NotFoundException(
                ProblemCode.VM_NOT_FOUND,
                "there is no VM '" + name + "'",
                "List the VMs, or register it: varve vm add NAME --qmp SOCKET, or --libvirt"
                    + " DOMAIN."));
  }

  public void add(Entry entry) throws IOException {
    AtomicFile.createFolder(folder);
    if (find(entry.name()).filter(Entry::isDamaged).isPresent()) {
      write(entry);
      return;
    }
    try {
      AtomicFile.of(folder.resolve(entry.name())).create(text(entry));
    } catch (FileAlreadyExistsException _) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "a VM '" + entry.name() + "' is already registered",
          "Choose another name, or remove that one first: varve vm remove " + entry.name() + ".");
    }
  }

  /// Notes a clone that its user starts, at the address where it is looked for until
  /// [#move(Entry)].
  ///
  /// @param files that were made for it
  public void expect(Entry clone, List<VmFile> files) throws IOException {
    Args args = new Args().with(EXPECTED, true).with("files", files.size());
    for (int i = 0; i < files.size(); i++) {
      args.with("file-" + i, files.get(i).file());
    }
    add(clone);
    AtomicFile.of(clone(clone.name())).write(args.encode());
    sawFiles(clone.name(), files);
  }

  /// True for a clone of which nobody has told yet where it is.
  public boolean isExpected(String name) throws IOException {
    return Files.exists(clone(name)) && decode(clone(name)).flag(EXPECTED);
  }

  /// Notes where an expected clone is.
  public void move(Entry clone) throws IOException {
    write(new Entry(clone.name(), clone.address(), require(clone.name()).lastSeen(), null));
    Args args = decode(clone(clone.name())).with(EXPECTED, false);
    AtomicFile.of(clone(clone.name())).write(args.encode());
  }

  /// Files beside its disks that were made for a clone which its user starts.
  public List<Path> madeFor(String name) throws IOException {
    List<Path> files = new ArrayList<>();
    if (Files.exists(clone(name))) {
      Args args = decode(clone(name));
      for (int i = 0; args.textOrNull("file-" + i) != null; i++) {
        files.add(Path.of(args.text("file-" + i)));
      }
    }
    return files;
  }

  private Path clone(String name) {
    return folder.resolve(".clone-" + name);
  }

  /// Reaches a VM by another way from now on.
  public void reachBy(Entry entry, String address) throws IOException {
    write(new Entry(entry.name(), address, entry.lastSeen(), entry.id()));
  }

  /// Records the identity of a VM, and the address of its guest under its current name.
  void identify(String name, String id, String guestAddress) throws IOException {
    Entry entry = require(name);
    GuestAddress served = GuestAddress.parse(entry.address());
    String address =
        served == null ? guestAddress : new GuestAddress(served.server(), guestAddress).toString();
    write(new Entry(name, address, entry.lastSeen(), id));
  }

  /// True if a VM had this disk when it was last reached.
  public boolean had(Entry vm, UUID disk) {
    return vm.lastSeen().stream()
        .anyMatch(seen ->
            disk.equals(seen.id() == null ? ids.apply(seen.address()).orElse(null) : seen.id()));
  }

  private void write(Entry entry) throws IOException {
    AtomicFile.of(folder.resolve(entry.name())).write(text(entry));
  }

  /// Notes which disks a VM has now.
  public void saw(String name, List<String> disks) throws IOException {
    Entry entry = require(name);
    List<Seen> seen =
        disks.stream().map(disk -> new Seen(disk, ids.apply(disk).orElse(null))).toList();
    if (!entry.lastSeen().equals(seen)) {
      write(new Entry(name, entry.address(), seen, entry.id()));
    }
  }

  /// Notes where a VM has its own files. They are written to when it goes back, so that their
  /// places are taken from here and from no pool: a pool may come from a stranger.
  public void sawFiles(String name, List<VmFile> files) throws IOException {
    Args args = new Args();
    files.forEach(file -> args.with(file.name(), file.file()));
    if (Files.exists(places(name)) && decode(places(name)).encode().equals(args.encode())) {
      return;
    }
    AtomicFile.of(places(name)).write(args.encode());
  }

  /// Where a VM had a file of its own; empty if that was never noted.
  public Optional<Path> place(String name, String file) throws IOException {
    Path places = places(name);
    return Files.exists(places)
        ? Optional.ofNullable(decode(places).textOrNull(file)).map(Path::of)
        : Optional.empty();
  }

  private Path places(String name) {
    return folder.resolve(".files-of-" + name);
  }

  private static String text(Entry entry) {
    List<Seen> seen = entry.lastSeen();
    return new Args()
        .with("address", entry.address())
        .with("uuid", entry.id())
        .withList("disks", seen.stream().map(Seen::address).toList())
        .withList("ids", seen.stream().map(disk -> disk.id() == null ? NO_ID : disk.id()).toList())
        .encode();
  }

  /// Forgets it. Neither the VM nor its disks notice.
  public void remove(String name) throws IOException {
    require(name);
    Files.deleteIfExists(places(name));
    Files.deleteIfExists(clone(name));
    // Flushes the folder for all three.
    AtomicFile.of(folder.resolve(name)).delete();
  }

  private static boolean isHidden(Path file) {
    return file.getFileName().toString().startsWith(".");
  }

  /// Malformed bytes are replaced, so that damage shows as missing values.
  private static Args decode(Path file) throws IOException {
    return Args.decode(new String(Files.readAllBytes(file), StandardCharsets.UTF_8));
  }

  private static Entry read(Path file) throws IOException {
    String name = file.getFileName().toString();
    try {
      return parse(name, decode(file));
    } catch (IllegalStateException | IllegalArgumentException _) {
      return new Entry(name, DAMAGED + file);
    }
  }

  private static Entry parse(String name, Args args) {
    List<String> disks = args.list("disks");
    // Notes of older versions have no ids.
    List<String> ids = args.textOrNull("ids") == null ? List.of() : args.list("ids");
    List<Seen> seen = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      String id = i < ids.size() ? ids.get(i) : NO_ID;
      seen.add(new Seen(disks.get(i), id.equals(NO_ID) ? null : UUID.fromString(id)));
    }
    return new Entry(name, args.text("address"), seen, args.textOrNull("uuid"));
  }
}
