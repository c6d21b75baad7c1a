// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// What a [QemuGuest] is started with. Immutable: every `with…` method returns another value.
///
/// @param program the QEMU to run
/// @param disks qcow2 images that the guest writes its numbers to, one to eight
/// @param words what the guest's first process is told: see `dev/guest/init`
/// @param nodes true to give the disks as `-blockdev`, with node names "disk0" and "disk1"; false
///   for `-drive`
/// @param options further options of each disk's `-drive`, or of its file's `-blockdev`
/// @param monitors how many QMP sockets there are
/// @param more further arguments of QEMU
public record GuestSetup(
    String program,
    List<Path> disks,
    List<String> words,
    boolean nodes,
    String options,
    int monitors,
    List<String> more) {

  /// A guest on these disks with one monitor, in the QEMU that `-Dvarve.qemu` names, if it does.
  public static GuestSetup on(Path... disks) {
    return new GuestSetup(
        System.getProperty("varve.qemu", "qemu-system-x86_64"),
        List.of(disks),
        List.of("nap=1000"),
        false,
        "",
        1,
        List.of());
  }

  public GuestSetup withProgram(String path) {
    return new GuestSetup(path, disks, words, nodes, options, monitors, more);
  }

  public GuestSetup withDisks(Path... others) {
    return new GuestSetup(program, List.of(others), words, nodes, options, monitors, more);
  }

  public GuestSetup withWords(String... further) {
    return new GuestSetup(program, disks, joined(words, further), nodes, options, monitors, more);
  }

  public GuestSetup withNodes() {
    return new GuestSetup(program, disks, words, true, options, monitors, more);
  }

  /// Such as `detect-zeroes=on`.
  public GuestSetup withDiskOptions(String list) {
    return new GuestSetup(program, disks, words, nodes, list, monitors, more);
  }

  public GuestSetup withMonitors(int count) {
    return new GuestSetup(program, disks, words, nodes, options, count, more);
  }

  public GuestSetup withArguments(String... further) {
    return new GuestSetup(program, disks, words, nodes, options, monitors, joined(more, further));
  }

  /// The guest agent runs, and the numbers go to files, so that there are file systems to freeze.
  public GuestSetup withAgent() {
    return withWords("agent=1", "files=1");
  }

  boolean hasAgent() {
    return words.contains("agent=1");
  }

  private static List<String> joined(List<String> some, String... further) {
    List<String> all = new ArrayList<>(some);
    all.addAll(Arrays.asList(further));
    return List.copyOf(all);
  }
}
