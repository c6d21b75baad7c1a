// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.server.Commands;
import io.varve.server.RunningVerbs;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import org.jspecify.annotations.Nullable;

/// Verbs that go on behind an answer. The last ones that have ended stay to be asked for.
final class Operations {
  private static final int MOST_KEPT = 1000;
  private static final int MOST_RUNNING = 64;

  private final Commands commands;
  private final RunningVerbs verbs;

  /// Oldest first. Guarded by itself.
  private final Map<String, Operation> all = new LinkedHashMap<>();

  Operations(Commands commands, RunningVerbs verbs) {
    this.commands = commands;
    this.verbs = verbs;
  }

  /// One verb. Its thread writes, any reads.
  private static final class Operation {
    final String id = UUID.randomUUID().toString();
    final List<String> words;
    volatile String phase = "";
    volatile long done;
    volatile long total;
    volatile boolean cancelled;
    volatile Commands.@Nullable Outcome outcome;

    Operation(List<String> words) {
      this.words = words;
    }

    void progress(String at, long doneBytes, long totalBytes) {
      if (cancelled) {
        throw new CancellationException();
      }
      phase = at;
      done = doneBytes;
      total = totalBytes;
    }
  }

  /// Starts a verb, and answers where to ask for it.
  Reply start(List<String> words) {
    Operation operation = new Operation(words);
    synchronized (all) {
      long running = all.values().stream().filter(each -> each.outcome == null).count();
      if (running >= MOST_RUNNING) {
        return Reply.problem(
            503,
            "busy",
            running + " operations are already running",
            "Wait until some have finished.");
      }
      all.values().stream()
          .filter(each -> each.outcome != null)
          .map(each -> each.id)
          .limit(Math.max(0, all.size() - MOST_KEPT))
          .toList()
          .forEach(all::remove);
      all.put(operation.id, operation);
    }
    Thread.ofPlatform().daemon().name("operation").start(() -> run(operation));
    return Reply.json(202, shape(operation)).at(Api.V1 + "/operations/" + operation.id);
  }

  private void run(Operation operation) {
    verbs.listen(operation::progress);
    try {
      operation.outcome = commands.run(operation.words);
    } catch (RuntimeException | Error e) {
      operation.outcome = new Commands.Outcome(1, "", Replies.internal(e));
      throw e;
    } finally {
      verbs.listen(null);
    }
  }

  Reply list() {
    synchronized (all) {
      return Reply.json(200, all.values().stream().map(Operations::shape).toList());
    }
  }

  Reply show(String id) {
    Operation operation = find(id);
    return operation == null ? none(id) : Reply.json(200, shape(operation));
  }

  Reply cancel(String id) {
    Operation operation = find(id);
    if (operation == null) {
      return none(id);
    }
    operation.cancelled = true;
    return Reply.json(200, shape(operation));
  }

  private @Nullable Operation find(String id) {
    synchronized (all) {
      return all.get(id);
    }
  }

  private static Reply none(String id) {
    return Reply.problem(404, "operation-not-found", "there is no operation " + id, "");
  }

  private static Map<String, @Nullable Object> shape(Operation operation) {
    Commands.Outcome outcome = operation.outcome;
    Map<String, @Nullable Object> shape = new LinkedHashMap<>();
    shape.put("id", operation.id);
    shape.put("command", new ArrayList<>(operation.words));
    shape.put("state", state(operation, outcome));
    shape.put("phase", operation.phase);
    shape.put("doneBytes", operation.done);
    shape.put("totalBytes", operation.total);
    if (outcome != null) {
      shape.put(Replies.isResult(outcome) ? "result" : "problem", Replies.answer(outcome));
    }
    return shape;
  }

  private static String state(Operation operation, Commands.@Nullable Outcome outcome) {
    if (outcome == null) {
      return operation.cancelled ? "stopping" : "running";
    }
    if (operation.cancelled && outcome.code() != 0) {
      return "cancelled";
    }
    return Replies.isResult(outcome) ? "done" : "failed";
  }
}
