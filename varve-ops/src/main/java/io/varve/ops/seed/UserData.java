// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import org.apache.james.mime4j.MimeException;
import org.apache.james.mime4j.stream.EntityState;
import org.apache.james.mime4j.stream.MimeConfig;
import org.apache.james.mime4j.stream.MimeTokenStream;
import org.jspecify.annotations.Nullable;

/// User data, split into its parts and merged as cloud-init does. No message quotes it.
final class UserData {
  /// Stands for a Jinja expression whose value is the clone's host name.
  static final String OWN_NAME = "varve-own-name";

  /// Stands for any other Jinja expression.
  static final String UNKNOWN = "varve-unknown-value";

  private static final String WHAT = "the user data";
  private static final String HEADER = "#cloud-config";
  private static final String CONFIG = "text/cloud-config";
  private static final String ARCHIVE = "text/cloud-config-archive";
  private static final String JINJA = "text/jinja2";
  private static final String SCRIPT = "text/x-shellscript";
  private static final String PLAIN = "text/plain";
  private static final int MAX_BYTES = 3 << 20;
  private static final int MAX_PARTS = 200;

  /// cloud-init looks for the header `MIME-Version` only this far.
  private static final int MIME_PREFIX = 4096;

  private static final Pattern MIME =
      Pattern.compile("(?i)content-type:|mime-version:|from nobody ");

  /// The type for each start of a text, with the longer of two similar ones first.
  private static final List<Map.Entry<String, String>> TYPES =
      List.of(
          Map.entry("#cloud-config-archive", ARCHIVE),
          Map.entry("#cloud-config-jsonp", "text/cloud-config-jsonp"),
          Map.entry(HEADER, CONFIG),
          Map.entry("#cloud-boothook", "text/cloud-boothook"),
          Map.entry("#include", "text/x-include-url"),
          Map.entry("#part-handler", "text/part-handler"),
          Map.entry("## template: jinja", JINJA),
          Map.entry("## template:jinja", JINJA),
          Map.entry("#!", SCRIPT));

  private final Consumer<String> warnings;
  private final String text;
  private final Map<Object, @Nullable Object> config = new LinkedHashMap<>();
  private boolean complete = true;
  private boolean variables;
  private int parts;
  private int bodies;

  /// What is left of [#MAX_BYTES]. Compression and aliases can multiply the size of the input.
  private int budget = MAX_BYTES;

  /// @throws ApiException if cloud-init could not read a part
  UserData(String given, Consumer<String> warnings) {
    this.warnings = warnings;
    String normal = SeedText.normalize(WHAT, given);
    String stripped = normal.stripLeading();
    if (MIME.matcher(stripped).lookingAt()) {
      text = stripped;
      readMime();
    } else if (typeOf(stripped).isPresent()) {
      text = stripped;
      read(WHAT, PLAIN, normal, false);
    } else {
      text = HEADER + "\n" + (normal.isBlank() ? "{}\n" : normal);
      read(WHAT, CONFIG, normal, false);
      if (!normal.isBlank()) {
        warnings.accept("the user data lacks the first line #cloud-config, so Varve added it");
      }
    }
  }

  /// The file for the seed.
  String text() {
    return text;
  }

  /// The merged `#cloud-config` parts.
  Map<?, ?> config() {
    return config;
  }

  /// False if a part that only the guest can evaluate may change [#config].
  boolean isComplete() {
    return complete;
  }

  /// True if a `#cloud-config` part has a variable of the network configuration.
  boolean hasVariables() {
    return variables;
  }

  private static Optional<String> typeOf(String content) {
    String start = content.stripLeading().toLowerCase(Locale.ROOT);
    return TYPES.stream()
        .filter(type -> start.startsWith(type.getKey()))
        .map(Map.Entry::getValue)
        .findFirst();
  }

  private void readMime() {
    String start = text.substring(0, Math.min(text.length(), MIME_PREFIX));
    if (!start.toLowerCase(Locale.ROOT).contains("mime-version:")) {
      throw invalidMime("it has no header MIME-Version");
    }
    MimeTokenStream stream = new MimeTokenStream(MimeConfig.PERMISSIVE);
    String message = text.replaceFirst("\\AFrom .*\n", "");
    stream.parse(new ByteArrayInputStream(message.getBytes(StandardCharsets.UTF_8)));
    try {
      boolean appends = false;
      for (EntityState state = stream.getState();
          state != EntityState.T_END_OF_STREAM;
          state = stream.next()) {
        switch (state) {
          case T_START_HEADER -> {
            appends = false;
            countPart();
          }
          case T_FIELD ->
              appends |=
                  stream.getField().getName().matches("(?i)(x-)?merge-type")
                      && stream.getField().getBody().contains("append");
          case T_BODY ->
              readPart(
                  stream.getBodyDescriptor().getMimeType(),
                  stream.getDecodedInputStream(),
                  appends);
          default -> {}
        }
      }
    } catch (IOException | MimeException _) {
      throw invalidMime("a part cannot be decoded");
    }
    if (bodies == 0) {
      throw invalidMime("it has no part; check its boundary");
    }
  }

  private void countPart() {
    if (++parts > MAX_PARTS) {
      throw ApiException.usage(WHAT + " has more than " + MAX_PARTS + " parts", "Combine them.");
    }
  }

  private void readPart(String type, InputStream body, boolean appends) throws IOException {
    String what = "part " + ++bodies + " of " + WHAT;
    boolean compressed = type.matches("application/(x-)?(gzip|gunzip|compress).*");
    byte[] content = (compressed ? new GZIPInputStream(body) : body).readNBytes(MAX_BYTES);
    // One character for each byte, if it is cut off.
    String decoded =
        new String(
            content,
            content.length == MAX_BYTES ? StandardCharsets.ISO_8859_1 : StandardCharsets.UTF_8);
    read(what, compressed ? PLAIN : type, decoded, appends);
  }

  private static ApiException invalidMime(String reason) {
    return ApiException.usage(
        WHAT + " is not a valid MIME archive: " + reason,
        "Create it with: cloud-init devel make-mime -a FILE:cloud-config");
  }

  /// @param appends a header asks to append its lists to those of earlier parts
  private void read(String what, String declared, String content, boolean appends) {
    if (content.length() >= budget) {
      skip(what + " is too large");
      return;
    }
    budget -= content.length();
    String type =
        List.of(PLAIN, "text/x-not-multipart", SCRIPT).contains(declared)
            ? typeOf(content).orElse(declared)
            : declared;
    switch (type) {
      case CONFIG -> {
        merge(what, YamlText.load(what, content), appends);
        variables |= content.contains("${name}") || content.contains("${address}");
      }
      case ARCHIVE -> readArchive(what, content);
      case JINJA -> readTemplate(what, content, appends);
      case "text/x-include-url", "text/x-include-once-url" -> skip(what + " includes URLs");
      case "text/cloud-config-jsonp" -> skip(what + " is a JSON patch");
      case "text/cloud-boothook", "text/part-handler" -> {}
      default -> {
        if (!type.startsWith(SCRIPT)) {
          warnings.accept(
              "cloud-init ignores %s without a part handler; give it the type %s or %s"
                  .formatted(what, CONFIG, SCRIPT));
        }
      }
    }
  }

  private void skip(String reason) {
    complete = false;
    warnings.accept(reason + ", so Varve cannot check the identity and the logins that it sets");
  }

  private void readArchive(String what, String content) {
    if (!(YamlText.load(what, content) instanceof List<?> entries)) {
      throw ApiException.usage(what + " is not a YAML list", "Start each entry with '- '.");
    }
    int number = 0;
    for (Object entry : entries) {
      countPart();
      Map<?, ?> fields = YamlText.map(entry);
      String label = "entry " + ++number + " of " + what;
      if ((entry instanceof String ? entry : fields.get("content")) instanceof String part) {
        String type = YamlText.string(fields.get("type"));
        read(label, type.isEmpty() ? typeOf(part).orElse(CONFIG) : type, part, false);
      }
    }
  }

  /// Only the guest can render a template, but its expressions rarely change the structure.
  private void readTemplate(String what, String content, boolean appends) {
    countPart();
    String body = content.stripLeading().replaceFirst("\\A.*\n?", "");
    if (typeOf(body).filter(type -> type.equals(SCRIPT) || type.endsWith("boothook")).isPresent()) {
      return;
    }
    String rendered =
        body.replaceAll("\\{\\{ *[\\w.]{0,40}local_hostname *}}", OWN_NAME)
            .replaceAll("\\{\\{[^{}]*}}", UNKNOWN);
    if (Stream.of("{%", "{#", "{{").anyMatch(rendered::contains)
        || rendered.lines().anyMatch(line -> line.strip().equals(UNKNOWN))) {
      skip(what + " is generated by a Jinja template");
      return;
    }
    // The empty line keeps the line numbers.
    read(what, PLAIN, "\n" + rendered, appends);
  }

  /// By default, a key replaces that of an earlier part.
  private void merge(String what, @Nullable Object document, boolean appends) {
    if (document != null && !(document instanceof Map)) {
      throw ApiException.usage(
          what + " is not a YAML mapping",
          "Give YAML that starts with #cloud-config, or a script that starts with #!.");
    }
    Map<?, ?> part = YamlText.map(document);
    boolean append = appends || appends(part.get("merge_how")) || appends(part.get("merge_type"));
    part.forEach((key, value) -> {
      if (key instanceof String) {
        config.put(
            key,
            append && value instanceof List<?> more
                ? Stream.concat(YamlText.list(config.get(key)).stream(), more.stream()).toList()
                : value);
      }
    });
  }

  private static boolean appends(@Nullable Object mergers) {
    return YamlText.string(mergers).contains("append")
        || YamlText.list(mergers).stream()
            .anyMatch(each -> YamlText.list(YamlText.map(each).get("settings")).contains("append"));
  }
}
