// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.campaign.HistoryChecker.Kind;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tools.jackson.databind.JsonNode;

/// Reads what the campaign has made, and judges its history and the pool's files. No operator may
/// run meanwhile.
///
/// @param disks that are written
/// @param images the snapshots and clones that may exist
record Inspection(Hosts hosts, List<String> disks, Map<String, Operator.Image> images) {
  static final String TEMPLATE = "template";

  /// Reads all snapshots and clones, and checks the history so far. Returns the files by name.
  Map<String, String> checkImages() throws IOException {
    // A merge changes files beneath the reader.
    hosts.patiently(() -> hosts.shell(1, "varve job run")).ok();
    Map<String, String> files = Map.of();
    for (int host : Hosts.ALL) {
      files = list(host);
    }
    for (Operator.Image image : images.values()) {
      if (files.containsKey(image.name())) {
        List<Long> blocks = read(files.get(image.name()));
        hosts.history.add(
            new History.Read(image.disk(), image.name(), blocks, image.start(), image.end()));
      }
    }
    assertThat(HistoryChecker.check(hosts.history)).isEmpty();
    return files;
  }

  /// The final check, after the writers have exited.
  void checkAll() throws IOException {
    Map<String, String> files = checkImages();
    History history = hosts.history;
    for (String disk : disks) {
      long start = history.now();
      history.add(new History.Read(disk, disk, read(files.get(disk)), start, history.now()));
    }
    assertThat(HistoryChecker.check(history)).isEmpty();
    requireDetection(history);
    hosts.patiently(() -> hosts.shell(2, "varve doctor main --deep")).ok();
    hosts
        .shell(1, "for f in /mnt/pool/main/layers/*; do qemu-img check -T none -q $f || exit; done")
        .ok();
    System.out.printf(
        "checked %d writes, %d operations (%d acknowledged) and %d images%n",
        history.events(History.Write.class).size(),
        history.events(History.Change.class).size(),
        history.events(History.Change.class).stream()
            .filter(change -> change.end() != History.NEVER)
            .count(),
        history.events(History.Read.class).size());
  }

  /// The control: this history must be rich enough that each kind of violation shows in it.
  private static void requireDetection(History history) {
    long start = history.now();
    long end = history.now();
    History.Read old = history.events(History.Read.class).getFirst();
    History.Write replaced =
        history.events(History.Write.class).stream()
            .filter(write -> write.writer() > 1 && write.flushed() && write.end() != History.NEVER)
            .findFirst()
            .orElseThrow();
    Map.of(
            Kind.LOST_WRITE,
            new History.Read(old.disk(), old.image(), old.blocks(), start, end),
            Kind.LOST_OPERATION,
            new History.Change(true, "never made", 0, 0),
            Kind.TWO_WRITERS,
            new History.Write(replaced.disk(), 1, 0, Long.MAX_VALUE, true, start, end))
        .forEach((kind, forgery) -> {
          History forged = new History();
          history.events(History.Event.class).forEach(forged::add);
          forged.add(forgery);
          assertThat(HistoryChecker.check(forged)).anyMatch(found -> found.kind() == kind);
        });
  }

  /// Records the operators' snapshots and clones, and returns the file of every disk and snapshot.
  private Map<String, String> list(int host) throws IOException {
    long start = hosts.history.now();
    Map<String, String> files = new HashMap<>();
    for (JsonNode disk : hosts.read(host, "/pools/main/disks?noSpace=true").path("disks")) {
      files.put(disk.path("name").asString(), disk.path("file").asString());
    }
    for (String disk : disks) {
      for (JsonNode snapshot :
          hosts.read(host, "/pools/main/disks/" + disk + "/snapshots").at("/trees/0/nodes")) {
        if (snapshot.path("role").asString().equals("snapshot")
            && snapshot.path("disk").asString().equals("main/" + disk)) {
          files.put(
              disk + "@" + snapshot.path("name").asString(), snapshot.path("file").asString());
        }
      }
    }
    Set<String> names = new HashSet<>(files.keySet());
    names.removeAll(Set.of(TEMPLATE, Guest.VM));
    disks.forEach(names::remove);
    hosts.history.add(new History.Listing(names, start, hosts.history.now()));
    return files;
  }

  private List<Long> read(String file) throws IOException {
    return Blocks.consume(hosts.convert(3, file));
  }
}
