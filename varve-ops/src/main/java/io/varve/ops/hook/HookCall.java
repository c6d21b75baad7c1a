// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.hook.Hook;
import io.varve.api.hook.MailTarget;
import io.varve.ops.OperationContext;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.io.OutputStream;
import java.io.Reader;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// One event, which is passed to hooks as JSON, and to commands also as `VARVE_` variables.
final class HookCall {
  private static final int SHOWN_OUTPUT = 300;

  /// Variables have a size limit; the JSON is complete.
  private static final int MAX_VARIABLE = 16 << 10;

  private final OperationContext context;
  private final Map<String, Object> fields = new LinkedHashMap<>();
  private boolean partlyDelivered;

  HookCall(OperationContext context, String event) {
    this.context = context;
    fields.put("event", event);
    fields.put("time", context.clock().instant().toString());
    fields.put("host", hostName());
  }

  private static String hostName() {
    try {
      return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    } catch (IOException _) {
      return "unknown";
    }
  }

  HookCall with(String name, Object value) {
    fields.put(name, value);
    return this;
  }

  /// Returns why it failed, or null. The text contains neither the command nor the URL.
  @Nullable String run(Hook hook) {
    try {
      String command = hook.command();
      MailTarget mail = hook.mail();
      if (command != null) {
        runCommand(command, hook.timeoutSeconds());
      } else if (mail != null) {
        send(mail, new HookStore(context.home()).password(hook.name()), hook.timeoutSeconds());
      } else {
        post(Objects.requireNonNull(hook.url()), hook.timeoutSeconds());
      }
      return null;
    } catch (IOException e) {
      partlyDelivered = e instanceof MailSender.PartialDeliveryException;
      return "hook '%s' failed: %s".formatted(hook.name(), e.getMessage());
    } catch (TimeoutException _) {
      return "hook '%s' was stopped after %d s".formatted(hook.name(), hook.timeoutSeconds());
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new CancellationException("a hook was interrupted");
    }
  }

  /// Like [#run], but a mail that has reached some recipients counts as delivered, so that they do
  /// not get it again.
  ///
  /// @param refusals receives the failure of such a mail
  @Nullable String deliver(Hook hook, Consumer<String> refusals) {
    partlyDelivered = false;
    String problem = run(hook);
    if (problem == null || !partlyDelivered) {
      return problem;
    }
    refusals.accept(problem);
    return null;
  }

  /// Pipes are drained by threads, so a hook that leaves a process behind does not block.
  private void runCommand(String command, long seconds)
      throws IOException, InterruptedException, TimeoutException {
    ProcessBuilder builder = new ProcessBuilder("/bin/sh", "-c", command).redirectErrorStream(true);
    builder.directory(context.home().toFile());
    builder.environment().put("VARVE_HOME", context.home().toAbsolutePath().toString());
    fields.forEach((name, value) -> {
      if (!name.equals("failures") && !name.equals("vms")) {
        String text = value instanceof List<?> list ? join(list) : value.toString();
        builder
            .environment()
            .put(
                "VARVE_HOOK_" + name.toUpperCase(Locale.ROOT),
                text.substring(0, Math.min(text.length(), MAX_VARIABLE)).replace('\0', ' '));
      }
    });
    Process process = builder.start();
    @SuppressWarnings("JdkObsolete") // Two threads use it.
    StringBuffer output = new StringBuffer();
    Thread.ofPlatform().daemon().start(() -> feed(process));
    Thread reader = Thread.ofPlatform().daemon().start(() -> drain(process, output));
    try {
      if (!process.waitFor(seconds, TimeUnit.SECONDS)) {
        throw new TimeoutException();
      }
    } finally {
      if (process.isAlive()) {
        List<ProcessHandle> children = process.descendants().toList();
        process.destroyForcibly();
        children.forEach(ProcessHandle::destroyForcibly);
      }
    }
    if (process.exitValue() != 0) {
      reader.join(Duration.ofSeconds(1));
      String text = output.toString().replaceAll("[\\s\\p{Cntrl}]+", " ").strip();
      throw new IOException(
          "exit status " + process.exitValue() + (text.isEmpty() ? "" : ": " + text));
    }
  }

  private void send(MailTarget mail, @Nullable String password, long seconds)
      throws IOException, InterruptedException, TimeoutException {
    String subject =
        "Varve on %s: %s"
            .formatted(fields.get("host"), fields.getOrDefault("summary", fields.get("event")));
    new MailSender(mail, password, hostName())
        .send(subject, String.valueOf(fields.get("text")), context.clock().instant(), seconds);
  }

  private static String join(List<?> values) {
    return values.stream().map(Object::toString).collect(Collectors.joining(" "));
  }

  private byte[] json() {
    return (ApiJson.compact(fields) + "\n").getBytes(UTF_8);
  }

  private void feed(Process process) {
    try (OutputStream in = process.getOutputStream()) {
      in.write(json());
    } catch (IOException _) {
      // A hook need not read its input.
    }
  }

  private static void drain(Process process, StringBuffer tail) {
    try (Reader out = process.inputReader(UTF_8)) {
      char[] buffer = new char[4096];
      for (int length = out.read(buffer); length > 0; length = out.read(buffer)) {
        tail.append(buffer, 0, length).delete(0, Math.max(0, tail.length() - SHOWN_OUTPUT));
      }
    } catch (IOException e) {
      tail.append(" (the rest is unreadable: ").append(e.getMessage()).append(')');
    }
  }

  /// The connection's own timeouts cover neither name resolution nor a server that trickles.
  private void post(String url, long seconds)
      throws IOException, InterruptedException, TimeoutException {
    HttpURLConnection connection = (HttpURLConnection) URI.create(url).toURL().openConnection();
    connection.setRequestMethod("POST");
    connection.setInstanceFollowRedirects(false);
    connection.setRequestProperty("Content-Type", "application/json");
    connection.setConnectTimeout(Math.toIntExact((seconds + 1) * 1000));
    connection.setReadTimeout(connection.getConnectTimeout());
    connection.setDoOutput(true);
    byte[] body = json();
    // Streaming keeps the JDK from sending the request twice.
    connection.setFixedLengthStreamingMode(body.length);
    FutureTask<Integer> request =
        new FutureTask<>(() -> {
          try {
            try (OutputStream out = connection.getOutputStream()) {
              out.write(body);
            }
            return connection.getResponseCode();
          } finally {
            connection.disconnect();
          }
        });
    Thread.ofPlatform().daemon().name("webhook").start(request);
    try {
      int status = request.get(seconds, TimeUnit.SECONDS);
      if (status / 100 != 2) {
        throw new IOException("the server answered with HTTP status " + status);
      }
    } catch (ExecutionException e) {
      throw new IOException(String.valueOf(e.getCause()).replace(url, "its URL"), e);
    }
  }
}
