// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Kind;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.w3c.dom.Element;

/// Records how the definition of a clone departs from its original, and chooses its paths.
final class CloneEdits {
  private final String original;
  private final String originalXml;
  private final String clone;
  private final List<VmCloneChange> changes = new ArrayList<>();
  private final Map<String, String> paths = new HashMap<>();

  /// @param domain the original, not yet edited
  CloneEdits(Element domain, String clone) {
    this.original = Xml.child(domain, "name").map(Element::getTextContent).orElse("");
    this.originalXml = Xml.text(domain);
    this.clone = clone;
  }

  List<VmCloneChange> changes() {
    return List.copyOf(changes);
  }

  void changed(String item, String detail) {
    changes.add(new VmCloneChange(Kind.CHANGED, item, detail));
  }

  void dropped(String item, String reason) {
    changes.add(new VmCloneChange(Kind.DROPPED, item, reason));
  }

  void drop(Element element, String item, String reason) {
    element.getParentNode().removeChild(element);
    dropped(item, reason);
  }

  void unchecked(String item) {
    changes.add(new VmCloneChange(Kind.UNCHECKED, item, "copied as it is; Varve does not know it"));
  }

  /// Replaces the path in an attribute, if there is one, with an unused path in the same directory.
  void ownPath(Element element, String attribute, String item) {
    String path = element.getAttribute(attribute);
    if (path.isEmpty()) {
      return;
    }
    if (!paths.containsKey(path)) {
      paths.put(path, unusedPath(path));
      changed(item, paths.getOrDefault(path, ""));
    }
    element.setAttribute(attribute, paths.get(path));
  }

  private String unusedPath(String path) {
    int start = path.lastIndexOf('/') + 1;
    String name = path.substring(start);
    for (int attempt = 1; ; attempt++) {
      String word = attempt == 1 ? clone : clone + "." + attempt;
      String candidate =
          path.substring(0, start)
              + (name.contains(original) ? name.replace(original, word) : word + "-" + name);
      if (!originalXml.contains(candidate)
          && !paths.containsValue(candidate)
          && !Files.exists(Path.of(candidate), LinkOption.NOFOLLOW_LINKS)) {
        return candidate;
      }
    }
  }
}
