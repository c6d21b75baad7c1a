// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.serve.HeldDisk;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.vm.NewLayer;
import io.varve.image.chain.Chain;
import io.varve.image.device.DeviceClient;
import io.varve.image.threads.Together;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;

/// Switches open disks to new layers, reloads their chains and grows them. A disk takes one such
/// request at a time, and never waits for a request to another disk. Thread-safe.
final class LayerSwitcher {
  private final OpenDiskTable table;

  /// The end of the latest request to each disk, by key. Guarded by itself.
  private final Map<String, CompletableFuture<Boolean>> running = new HashMap<>();

  LayerSwitcher(OpenDiskTable table) {
    this.table = table;
  }

  /// Switches disks atomically. Returns the highest latency of a request meanwhile.
  ///
  /// @throws BusyException if a disk is no longer open; nothing was done
  /// @throws IOException also if an old layer could not be flushed. All disks have switched then,
  ///   and after any other failure none has
  Duration switchTo(List<NewLayer> layers) throws IOException {
    List<String> keys = layers.stream().map(layer -> layer.disk().device()).toList();
    return inTurn(
        keys,
        disks -> {
          disks.forEach(disk -> disk.meter().snapshotBegins());
          switchTo(disks, layers);
          return Duration.ofNanos(
              disks.stream().mapToLong(disk -> disk.meter().snapshotEnds()).max().orElse(0));
        });
  }

  private static void switchTo(List<OpenDisk> disks, List<NewLayer> layers) throws IOException {
    List<HeldDisk.Next> next = Collections.synchronizedList(new ArrayList<>());
    try {
      Together.map(
          IntStream.range(0, disks.size()).boxed().toList(),
          i -> next.add(disks.get(i).held().next(layers.get(i).file(), layers.get(i).id())));
      beginTogether(disks, next);
      Together.each(next, HeldDisk.Next::settle);
    } finally {
      for (HeldDisk.Next each : next) {
        each.close();
      }
    }
  }

  /// All layers are open by now, so nothing is left that could fail for one disk alone.
  private static void beginTogether(List<OpenDisk> disks, List<HeldDisk.Next> next)
      throws IOException {
    List<GatedDevice.Hold> holds = new ArrayList<>();
    try {
      if (disks.size() > 1) {
        disks.stream().distinct().forEach(disk -> holds.add(disk.device().hold()));
      }
      for (HeldDisk.Next each : next) {
        each.begin();
      }
    } finally {
      holds.forEach(GatedDevice.Hold::close);
    }
  }

  /// See [io.varve.engine.vm.ServingWriter#reload].
  boolean reload(String key) throws IOException {
    return inTurn(List.of(key), disks -> disks.getFirst().held().lookAgain());
  }

  /// See [io.varve.engine.vm.ServingWriter#grow].
  boolean grow(String key, long size) throws IOException {
    return inTurn(
        List.of(key),
        disks -> {
          OpenDisk disk = disks.getFirst();
          Chain chain = disk.held().chain();
          if (size < chain.size()
              || table.migration(disk.known()) != null
              || !disk.connections().stream()
                  .allMatch(each -> each.protocol().equals(VhostSockets.PROTOCOL))) {
            return false;
          }
          try {
            chain.resize(size);
            chain.flush();
          } finally {
            disk.connections().forEach(DeviceClient::resized);
          }
          return true;
        });
  }

  /// Returns when all earlier requests have finished.
  void settle() {
    List<CompletableFuture<Boolean>> earlier;
    synchronized (running) {
      earlier = List.copyOf(running.values());
    }
    earlier.forEach(CompletableFuture::join);
  }

  private interface Request<T> {
    T run(List<OpenDisk> disks) throws IOException;
  }

  /// Runs a request after the earlier ones to the same disks, with the disks pinned.
  private <T> T inTurn(List<String> keys, Request<T> request) throws IOException {
    CompletableFuture<Boolean> end = new CompletableFuture<>();
    List<CompletableFuture<Boolean>> earlier;
    synchronized (running) {
      earlier = keys.stream().map(running::get).filter(Objects::nonNull).toList();
      keys.forEach(key -> running.put(key, end));
    }
    try {
      earlier.forEach(CompletableFuture::join);
      return pinned(keys, request);
    } finally {
      synchronized (running) {
        keys.forEach(key -> running.remove(key, end));
      }
      end.complete(true);
    }
  }

  private <T> T pinned(List<String> keys, Request<T> request) throws IOException {
    List<OpenDisk> disks = new ArrayList<>();
    try {
      keys.forEach(key -> disks.add(table.pinOpen(key)));
      return request.run(disks);
    } finally {
      Together.each(disks, OpenDisk::unpin);
    }
  }
}
