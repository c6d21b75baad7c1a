// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.serve.HeldDisk;
import io.varve.image.threads.Together;
import io.varve.nbd.NbdServer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;

/// What verbs of any program order of the disks that clients have open: "write into this new layer
/// from now on" and "look at your chain again". A disk takes one order at a time, and waits for no
/// order to another disk.
public final class DiskOrders {

  private final ServedDisks disks;
  private final NbdServer server;

  /// The end of the last order to each disk, by its key. Guarded by itself.
  private final Map<String, CompletableFuture<Boolean>> underWay = new HashMap<>();

  public DiskOrders(ServedDisks disks, NbdServer server) {
    this.disks = disks;
    this.server = server;
  }

  /// A disk as verbs see it.
  ///
  /// @param key see [io.varve.engine.serve.DiskHost.Known]
  /// @param address of the disk, or of the snapshot that is read
  /// @param file that it writes to
  /// @param clients connections that have it
  /// @param layers of its chain
  public record Shown(
      String key, String address, Path file, boolean writable, int clients, int layers) {}

  public List<Shown> list() {
    List<Shown> shown = new ArrayList<>();
    for (OpenDisk disk : disks.openNow()) {
      HeldDisk held = disk.heldNow();
      if (held != null) {
        shown.add(
            new Shown(
                disk.known().key(),
                disk.known().address().toString(),
                held.file(),
                disk.known().address().snapshot() == null,
                disk.clients(),
                held.chain().depth()));
      }
    }
    return shown;
  }

  /// True if a disk may be in use that [#list()] did not have when it was called after this.
  public boolean isOpening() {
    return disks.isOpening();
  }

  /// True if the server has just started, and opens the disks that guests had from the last one.
  public boolean isBeginning() {
    return disks.isBeginning();
  }

  /// @param key of the disk
  /// @param overlay empty, on the layer that the disk writes to
  public record Switch(String key, Path overlay, UUID layer) {}

  /// Makes disks write into new layers, all at one instant. Returns the longest that a request of a
  /// client took meanwhile, nanoseconds.
  ///
  /// @throws BusyException if a disk is not open any more; nothing was done
  /// @throws IOException as well if an old layer could not be flushed: all disks go on in the new
  ///   ones then. Otherwise none does
  public long switchTo(List<Switch> switches) throws IOException {
    return alone(switches.stream().map(Switch::key).toList(), () -> joinAndSwitch(switches));
  }

  private long joinAndSwitch(List<Switch> switches) throws IOException {
    List<OpenDisk> open = new ArrayList<>();
    try {
      for (Switch each : switches) {
        OpenDisk disk = require(each.key());
        // So that it stays open when its clients leave.
        if (!disk.join()) {
          throw closed(each.key());
        }
        open.add(disk);
      }
      open.forEach(disk -> disk.meter().snapshotBegins());
      switchTo(open, switches);
      return open.stream().mapToLong(disk -> disk.meter().snapshotEnds()).max().orElse(0);
    } finally {
      for (OpenDisk disk : open) {
        disks.leave(disk);
      }
    }
  }

  private void switchTo(List<OpenDisk> open, List<Switch> switches) throws IOException {
    List<HeldDisk.Next> next = Collections.synchronizedList(new ArrayList<>());
    try {
      Together.map(
          IntStream.range(0, open.size()).boxed().toList(),
          i ->
              next.add(
                  open.get(i).held().next(switches.get(i).overlay(), switches.get(i).layer())));
      beginTogether(open, next);
      Together.each(next, HeldDisk.Next::settle);
    } finally {
      for (HeldDisk.Next each : next) {
        each.close();
      }
    }
  }

  /// What can go wrong with one of them alone has been tried before.
  private void beginTogether(List<OpenDisk> open, List<HeldDisk.Next> next) throws IOException {
    List<NbdServer.Hold> holds = new ArrayList<>();
    try {
      if (open.size() > 1) {
        open.forEach(disk -> holds.add(server.hold(disk.name())));
      }
      for (HeldDisk.Next each : next) {
        each.begin();
      }
    } finally {
      holds.forEach(NbdServer.Hold::close);
    }
  }

  private OpenDisk require(String key) {
    OpenDisk disk = disks.openNow(key);
    if (disk == null) {
      throw closed(key);
    }
    return disk;
  }

  private static BusyException closed(String key) {
    return new BusyException(
        ProblemCode.CONFLICT,
        "no client has the disk " + key + " open any more",
        "Try again: the disk is no longer in use.");
  }

  /// Lets go of layers that another program has merged away. False if nothing has changed.
  public boolean lookAgain(String key) throws IOException {
    return alone(List.of(key), () -> require(key).held().lookAgain());
  }

  /// Returns when the orders that came before have ended.
  public void settle() {
    List<CompletableFuture<Boolean>> before;
    synchronized (underWay) {
      before = List.copyOf(underWay.values());
    }
    before.forEach(CompletableFuture::join);
  }

  private interface Order<T> {
    T run() throws IOException;
  }

  /// Runs an order after the earlier ones to the same disks.
  private <T> T alone(List<String> keys, Order<T> order) throws IOException {
    CompletableFuture<Boolean> end = new CompletableFuture<>();
    List<CompletableFuture<Boolean>> before;
    synchronized (underWay) {
      before = keys.stream().map(underWay::get).filter(Objects::nonNull).toList();
      keys.forEach(key -> underWay.put(key, end));
    }
    try {
      before.forEach(CompletableFuture::join);
      return order.run();
    } finally {
      synchronized (underWay) {
        keys.forEach(key -> underWay.remove(key, end));
      }
      end.complete(true);
    }
  }
}
