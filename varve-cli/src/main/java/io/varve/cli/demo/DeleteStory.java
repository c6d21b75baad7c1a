// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

import io.varve.cli.text.Elapsed;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.ops.ByteSize;
import java.io.IOException;

/// Deletes a leaf snapshot, an inner one, one with clones, and a compute snapshot.
final class DeleteStory {
  private static final int CLONES_KEPT_FROM = 99;

  private final Scene scene;

  DeleteStory(Scene scene) {
    this.scene = scene;
  }

  void tell() throws IOException {
    scene.narrator.scene("Delete snapshots in any order");
    scene.narrator.say("a leaf of the tree: its file is deleted");
    scene.varve("snapshot", "delete", "main/shop@wednesday", "--yes");
    scene.forget("main/shop@wednesday");
    scene.narrator.say("in the middle of a chain: its data is merged with its child");
    scene.varve("snapshot", "delete", "main/shop@tuesday", "--yes");
    scene.forget("main/shop@tuesday");
    scene.look("main/shop", "tuesday");
    scene.narrator.say(
        "with 100 clones: the name is removed, and the layer stays while clones need it");
    scene.varve("snapshot", "delete", "main/shop@monday", "--yes");
    scene.forget("main/shop@monday");
    deleteClones();
    scene.varve("snapshot", "list", "main/shop");
    scene.narrator.say(
        "a compute snapshot: its clusters are freed, and reclaimed if the file system can");
    scene.varve("snapshot", "delete", ComputeStory.DISK + "@monday", "--yes");
    scene.forget(ComputeStory.DISK + "@monday");
    scene.look(ComputeStory.DISK, "tuesday");
  }

  private void deleteClones() throws IOException {
    long start = System.nanoTime();
    long freed = 0;
    int deleted = 0;
    try (Varve varve = scene.engine()) {
      for (int i = 2; i < CLONES_KEPT_FROM; i++) {
        String name = "desk-%03d".formatted(i);
        freed += varve.disks().delete(DiskAddress.disk("main", name), false).freedBytes();
        deleted++;
      }
    }
    scene.narrator.say(
        "%d of the clones deleted in %s, %s freed"
            .formatted(deleted, Elapsed.human(Elapsed.since(start)), ByteSize.human(freed)));
  }
}
