// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.testkit.ToolRun;
import io.varve.tests.api.OpenApiValidator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;

/// Replays a transcript of HTTP requests against `varve serve`, and compares the responses with the
/// recorded ones. The transcript's header describes its syntax.
final class HttpReplay {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  private final Host host;
  private final OpenApiValidator validator;
  private final Map<String, String> variables = new HashMap<>();
  private final List<String> transcript = new ArrayList<>();
  private final List<String> differences = new ArrayList<>();
  private HttpAnswer last;

  HttpReplay(Host host, OpenApiValidator validator) {
    this.validator = validator;
    this.host = host;
    variables.put("folder", host.folder().toString());
  }

  /// Returns a line for each recorded fact that a response lacks.
  List<String> replay(List<String> lines) throws IOException {
    for (int i = 0; i < lines.size(); i++) {
      String line = lines.get(i);
      transcript.add(line);
      if (line.startsWith("> ")) {
        List<String> recorded =
            lines.stream()
                .skip(i + 1)
                .takeWhile(next -> next.startsWith("<"))
                .map(next -> next.substring(1).strip())
                .toList();
        exchange(line.substring(2), recorded, i + 1);
      } else if (!line.matches("|[#<].*")) {
        step(expand(line));
      }
    }
    return differences;
  }

  /// The replayed lines, with a response added to each request that had none.
  List<String> transcript() {
    return transcript;
  }

  private void exchange(String request, List<String> recorded, int number) throws IOException {
    last = send(expand(request));
    if (!recorded.isEmpty()) {
      Set<String> facts = last.facts();
      List<String> gone =
          HttpAnswer.ofLines(recorded).facts().stream()
              .filter(fact -> !facts.contains(fact))
              .toList();
      if (!gone.isEmpty()) {
        differences.add(
            "line %d, %s: lacks %s; got %s".formatted(number, request, gone, last.lines()));
      }
    } else if (Released.RECORDING) {
      for (String line : last.lines()) {
        transcript.add(("< " + line.replace(host.folder().toString(), "${folder}")).strip());
      }
    } else {
      differences.add("line %d, %s: no response is recorded".formatted(number, request));
    }
  }

  /// @param request `[async] METHOD PATH [BODY]`
  private HttpAnswer send(String request) throws IOException {
    String[] words = request.replaceFirst("^async ", "").split(" ", 3);
    List<String> curl = new ArrayList<>(List.of("--include", "--globoff", "-X", words[0]));
    if (request.startsWith("async ")) {
      curl.addAll(List.of("-H", "Prefer: respond-async"));
    }
    if (words.length > 2) {
      // Without a content type of JSON, as the manual's examples send it.
      curl.addAll(List.of("--data-raw", words[2]));
    }
    curl.add("http://varve" + words[1]);
    HttpAnswer answer = HttpAnswer.ofCurl(host.curl(curl));
    validator.validate(
        words[0],
        words[1],
        answer.status(),
        answer.contentType(),
        String.join("\n", answer.body()));
    return answer;
  }

  private void step(String line) throws IOException {
    String[] words = line.split(" ", -1);
    List<String> rest = List.of(words).subList(2, words.length);
    switch (words[0]) {
      case "varve" -> host.ok(line.substring("varve ".length()));
      case "save" -> Files.write(Path.of(words[1]), host.ok(String.join(" ", rest)).bytes());
      case "run" -> ToolRun.of(List.of(words).subList(1, words.length)).ok();
      case "let" -> variables.put(words[1], value(words[2]));
      case "start-vm" -> host.startVm(words[1], rest.toArray(String[]::new));
      case "stop-vm" -> host.stopVm(words[1]);
      case "await" -> await(words[1], words[2], words[3]);
      default -> throw new IllegalArgumentException("unknown step: " + line);
    }
  }

  private String value(String pointer) {
    if (!last.json().at(pointer).isValueNode()) {
      throw new AssertionError("no %s in %s%n%s".formatted(pointer, last.lines(), differences));
    }
    return last.json().at(pointer).asString();
  }

  private void await(String path, String pointer, String expected) throws IOException {
    Instant deadline = Instant.now().plus(TIMEOUT);
    while (true) {
      last = send("GET " + path);
      if (last.json().at(pointer).asString("").equals(expected)) {
        return;
      }
      if (Instant.now().isAfter(deadline)) {
        throw new AssertionError("%s is not %s: %s".formatted(pointer, expected, last.lines()));
      }
      LockSupport.parkNanos(10_000_000);
    }
  }

  private String expand(String line) {
    String expanded = line;
    for (Map.Entry<String, String> variable : variables.entrySet()) {
      expanded = expanded.replace("${" + variable.getKey() + "}", variable.getValue());
    }
    return expanded;
  }
}
