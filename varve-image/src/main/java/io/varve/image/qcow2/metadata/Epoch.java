// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import io.varve.image.storage.Storage;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Semaphore;

/// Changes of a layer that reach the disk together. [FlushOrder#seal()] takes them out of memory
/// under the layer's exclusive lock; [#write()] needs no lock, so that nobody waits for its flushes
/// but the callers who asked for them; [FlushOrder#end] tells memory how it went, again under the
/// exclusive lock.
///
/// **Threads.** One thread writes it. Any thread may wait for that.
public final class Epoch {
  /// Counts, and tables that nothing on disk refers to. Each stage holds what is not written yet.
  final Queue<SealedWrite> before = new ArrayDeque<>();

  final Queue<SealedWrite> refcountTable = new ArrayDeque<>();

  /// Entries of L2 tables that are live on disk.
  final Queue<SealedWrite> tables = new ArrayDeque<>();

  final Queue<SealedWrite> l1 = new ArrayDeque<>();
  private final Storage storage;
  private final FlushOrder order;
  private final boolean inOrder;
  private final FlushOrder.Outcome outcome;
  private final Semaphore written = new Semaphore(0);
  private boolean durable;

  /// @param inOrder what the references lead to must be durable before them
  /// @param outcome told whether all of it is durable
  Epoch(Storage storage, FlushOrder order, boolean inOrder, FlushOrder.Outcome outcome) {
    this.storage = storage;
    this.order = order;
    this.inOrder = inOrder;
    this.outcome = outcome;
  }

  /// Makes all of it durable, in the order that [FlushOrder] tells.
  public void write() throws IOException {
    boolean references = !tables.isEmpty() || !l1.isEmpty();
    boolean twoBarriers =
        inOrder || !references || !before.isEmpty() || !refcountTable.isEmpty() || !l1.isEmpty();
    try {
      if (twoBarriers) {
        order.requireUndisputed(before);
        write(before);
        order.dataBarrier();
      }
      if (!refcountTable.isEmpty()) {
        write(refcountTable);
        order.barrier();
      }
      if (references) {
        order.requireUndisputed(tables);
        write(tables);
        order.requireL1Undisputed();
        write(l1);
        if (twoBarriers) {
          order.barrier();
        } else {
          order.dataBarrier();
        }
      }
      durable = true;
      outcome.durable();
    } finally {
      written.release();
    }
  }

  private void write(Queue<SealedWrite> stage) throws IOException {
    while (!stage.isEmpty()) {
      storage.write(stage.element().position(), stage.element().bytes());
      stage.remove();
    }
  }

  /// Waits until [#write()] has ended, well or not.
  void await() {
    written.acquireUninterruptibly();
    written.release();
  }

  /// Under the layer's exclusive lock: lets go of what was durably given up, or takes back what was
  /// not written. Returns whether all is durable.
  boolean end() {
    for (Queue<SealedWrite> unwritten : List.of(before, refcountTable, tables, l1)) {
      unwritten.forEach(write -> write.again().run());
    }
    outcome.ended(durable);
    return durable;
  }
}
