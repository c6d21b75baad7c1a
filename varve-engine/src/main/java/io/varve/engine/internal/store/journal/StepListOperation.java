// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;

/// An operation that is a list of [Steps]. The list is computed from the intent's record, both to
/// run the operation and to recover it, and is never stored.
///
/// @param <I> that record; [IntentCodec] defines what it may contain
public abstract class StepListOperation<I extends Record> implements JournaledOperation {
  protected final Context context;
  protected final Journal journal;
  private final String name;
  private final Class<I> type;

  /// @param name the name that the journal stores
  protected StepListOperation(String name, Class<I> type, Context context, Journal journal) {
    this.name = name;
    this.type = type;
    this.context = context;
    this.journal = journal;
  }

  @Override
  public final String name() {
    return name;
  }

  /// This operation under the name that it has for several disks. An older release refuses that
  /// name instead of completing only some of the disks.
  public final JournaledOperation together() {
    return new Together(this);
  }

  private record Together(JournaledOperation operation) implements JournaledOperation {
    @Override
    public String name() {
      return operation.name() + "-together";
    }

    @Override
    public boolean recoversAllDisks() {
      return operation.recoversAllDisks();
    }

    @Override
    public void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException {
      operation.recover(poolDir, intent, crashed);
    }
  }

  /// Builds the list of steps, without changing anything.
  protected abstract void list(Steps steps, I intent) throws IOException;

  /// Runs the operation. The caller holds the family's lock.
  protected final Steps run(PoolDirectory poolDir, UUID family, I it) throws IOException {
    return run(poolDir, family, it, _ -> {});
  }

  /// Like [#run(PoolDirectory, UUID, Record)], with initial steps that need open files.
  ///
  /// @param first adds those steps, which recovery never repeats
  protected final Steps run(PoolDirectory poolDir, UUID family, I it, Consumer<Steps> first)
      throws IOException {
    return run(this, List.of(part(poolDir, family, it)), _ -> it, first).getFirst();
  }

  /// The part of an operation on several disks that concerns one of them.
  protected final Journal.Part part(PoolDirectory poolDir, UUID family, I it) {
    return new Journal.Part(poolDir, family, args(it));
  }

  /// Runs the operation on several disks. The caller holds the locks of all their families.
  ///
  /// @param as this operation, or [#together]
  /// @param first adds the common steps, which precede those of each disk
  protected final List<Steps> runAll(
      JournaledOperation as, List<Journal.Part> parts, Consumer<Steps> first) throws IOException {
    return run(as, parts, this::read, first);
  }

  private List<Steps> run(
      JournaledOperation as,
      List<Journal.Part> parts,
      Function<Intent, I> what,
      Consumer<Steps> first)
      throws IOException {
    return journal.run(
        as,
        parts,
        intents -> {
          Steps forAll = Steps.of(context, name, parts.getFirst().poolDir(), intents.getFirst());
          first.accept(forAll);
          List<Steps> all = new ArrayList<>();
          for (int i = 0; i < intents.size(); i++) {
            all.add(Steps.of(context, name, parts.get(i).poolDir(), intents.get(i)));
            list(all.getLast(), what.apply(intents.get(i)));
          }
          try {
            Steps.run(List.of(forAll));
            Steps.run(all);
            return all;
          } catch (IOException | RuntimeException e) {
            forAll.fail();
            throw e;
          }
        });
  }

  /// Defers the operation to the next one that names the disk or its VM.
  protected final void leave(PoolDirectory poolDir, UUID family, I it) throws IOException {
    journal.leave(this, part(poolDir, family, it));
  }

  /// Encodes the record for the journal.
  protected final Args args(I it) {
    return IntentCodec.write(it);
  }

  private I read(Intent intent) {
    return IntentCodec.read(type, intent.args());
  }

  @Override
  public void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException {
    Steps steps = Steps.ofRecovery(context, name, poolDir, intent, crashed);
    list(steps, read(intent));
    steps.recover();
  }
}
