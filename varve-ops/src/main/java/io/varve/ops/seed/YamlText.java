// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import java.io.IOException;
import java.io.StringWriter;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.yaml.snakeyaml.DumperOptions;
import org.yaml.snakeyaml.LoaderOptions;
import org.yaml.snakeyaml.composer.Composer;
import org.yaml.snakeyaml.constructor.SafeConstructor;
import org.yaml.snakeyaml.emitter.Emitter;
import org.yaml.snakeyaml.error.Mark;
import org.yaml.snakeyaml.error.MarkedYAMLException;
import org.yaml.snakeyaml.error.YAMLException;
import org.yaml.snakeyaml.nodes.MappingNode;
import org.yaml.snakeyaml.nodes.Node;
import org.yaml.snakeyaml.nodes.NodeTuple;
import org.yaml.snakeyaml.nodes.ScalarNode;
import org.yaml.snakeyaml.nodes.Tag;
import org.yaml.snakeyaml.parser.ParserImpl;
import org.yaml.snakeyaml.reader.StreamReader;
import org.yaml.snakeyaml.resolver.Resolver;
import org.yaml.snakeyaml.scanner.ScannerException;
import org.yaml.snakeyaml.scanner.ScannerImpl;
import org.yaml.snakeyaml.serializer.Serializer;
import org.yaml.snakeyaml.tokens.AnchorToken;
import org.yaml.snakeyaml.tokens.ScalarToken;
import org.yaml.snakeyaml.tokens.Token;

/// Reads YAML 1.1 as cloud-init's PyYAML does: one document with standard tags, in which the last
/// of two equal keys counts. Aliases can make a result cyclic.
final class YamlText {
  private static final Pattern ESCAPE = Pattern.compile("\\\\(.)");
  private static final Set<Token.ID> COLLECTIONS =
      Set.of(Token.ID.FlowMappingStart, Token.ID.FlowSequenceStart);

  private YamlText() {}

  /// Returns maps, lists and scalars, or null for an empty document.
  ///
  /// @param what names the text in the error, which does not quote it
  /// @throws ApiException if it is invalid
  static @Nullable Object load(String what, String given) {
    // PyYAML knows JSON's escape for a slash.
    String text = ESCAPE.matcher(given).replaceAll(pair -> pair.group(1).equals("/") ? "/" : "$0");
    LoaderOptions options = new LoaderOptions();
    options.setWarnOnDuplicateKeys(false);
    return parse(
        what,
        () -> {
          requireCompatible(text, options);
          SafeConstructor constructor = new SafeConstructor(options);
          constructor.setComposer(composer(text, options));
          return constructor.getSingleData(Object.class);
        });
  }

  /// Refuses what only PyYAML rejects: a tab outside quotes, block scalars and comments, a
  /// collection as a key (as in `{{ a }}`), a repeated anchor, and `=` as a value.
  private static void requireCompatible(String text, LoaderOptions options) {
    ScannerImpl scanner = new ScannerImpl(new StreamReader(text), options);
    int[] characters = text.codePoints().toArray();
    Set<String> anchors = new HashSet<>();
    Token.ID previous = Token.ID.StreamStart;
    Mark last = null;
    int end = 0;
    while (scanner.checkToken()) {
      Token token = scanner.getToken();
      boolean plain = token instanceof ScalarToken scalar && scalar.getPlain();
      int start = Math.max(end, token.getStartMark().getIndex());
      int next = Math.max(start, token.getEndMark().getIndex());
      String before = new String(characters, end, start - end).replaceAll("#.*", "");
      String own = plain ? new String(characters, start, next - start) : "";
      if ((before + own).contains("\t")
          || (COLLECTIONS.contains(token.getTokenId())
              && (previous == Token.ID.Key || previous == Token.ID.FlowMappingStart))
          || (token instanceof AnchorToken anchor && !anchors.add(anchor.getValue()))
          || (own.equals("=") && previous != Token.ID.Key)) {
        // A tab at the end of a line follows the token that it belongs to.
        Mark mark = before.contains("\t") && last != null ? last : token.getStartMark();
        throw new ScannerException(null, null, "PyYAML rejects this", mark);
      }
      previous = token.getTokenId();
      last = token.getEndMark();
      end = next;
    }
  }

  /// Like [#load], for a text that is written again: its scalars stay as they are.
  static @Nullable Node compose(String what, String text) {
    return parse(what, () -> composer(text, new LoaderOptions()).getSingleNode());
  }

  private static Composer composer(String text, LoaderOptions options) {
    return new Composer(new ParserImpl(new StreamReader(text), options), new Resolver(), options);
  }

  private static <T extends @Nullable Object> T parse(String what, Supplier<T> parser) {
    try {
      return parser.get();
    } catch (YAMLException | IllegalArgumentException | ClassCastException e) {
      Mark mark = e instanceof MarkedYAMLException marked ? marked.getProblemMark() : null;
      throw ApiException.usage(
          what
              + " is not valid YAML"
              + (mark == null
                  ? ""
                  : ": line %d, column %d".formatted(mark.getLine() + 1, mark.getColumn() + 1)),
          "Check the indentation, which must use spaces, and quote values that contain ': ' or"
              + " start with a special character.");
    }
  }

  static String write(Node root) throws IOException {
    StringWriter text = new StringWriter();
    DumperOptions options = new DumperOptions();
    // cloud-init's ds-identify reads a list only if it is on one line.
    options.setSplitLines(false);
    Serializer serializer =
        new Serializer(new Emitter(text, options), new Resolver(), options, null);
    serializer.open();
    serializer.serialize(root);
    serializer.close();
    return text.toString();
  }

  /// The entries of a mapping; none for anything else.
  static Map<String, Node> entries(@Nullable Node node) {
    Map<String, Node> entries = new LinkedHashMap<>();
    if (node instanceof MappingNode mapping) {
      mapping
          .getValue()
          .forEach(entry -> entries.put(text(entry.getKeyNode()), entry.getValueNode()));
    }
    return entries;
  }

  /// The value of a scalar; empty for anything else.
  static String text(@Nullable Node node) {
    return node instanceof ScalarNode scalar ? scalar.getValue() : "";
  }

  /// Returns true if it was a mapping with this key.
  static boolean remove(@Nullable Node node, String key) {
    return node instanceof MappingNode mapping
        && mapping.getValue().removeIf(entry -> text(entry.getKeyNode()).equals(key));
  }

  static void add(MappingNode mapping, String key, String value) {
    mapping.getValue().add(new NodeTuple(scalar(key), scalar(value)));
  }

  private static Node scalar(String value) {
    return new ScalarNode(Tag.STR, value, null, null, DumperOptions.ScalarStyle.PLAIN);
  }

  /// A loaded mapping; empty for anything else.
  static Map<?, ?> map(@Nullable Object value) {
    return value instanceof Map<?, ?> map ? map : Map.of();
  }

  /// A loaded sequence; empty for anything else.
  static List<?> list(@Nullable Object value) {
    return value instanceof List<?> list ? list : List.of();
  }

  /// A loaded scalar; empty for anything else.
  static String string(@Nullable Object value) {
    return value instanceof String || value instanceof Number || value instanceof Boolean
        ? value.toString().strip()
        : "";
  }

  /// cloud-init also accepts these words in quotes.
  static boolean isTrue(@Nullable Object value) {
    return string(value).matches("(?i)true|1|on|yes");
  }

  /// True if a key whose default is true has any other value.
  static boolean isTurnedOff(Map<?, ?> map, String key) {
    return map.containsKey(key) && !isTrue(map.get(key));
  }
}
