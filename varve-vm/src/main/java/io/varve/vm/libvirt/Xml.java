// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.xml.XMLConstants;
import javax.xml.parsers.DocumentBuilder;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.parsers.ParserConfigurationException;
import org.w3c.dom.Document;
import org.w3c.dom.Element;
import org.w3c.dom.Node;
import org.w3c.dom.bootstrap.DOMImplementationRegistry;
import org.w3c.dom.ls.DOMImplementationLS;
import org.w3c.dom.ls.LSOutput;
import org.w3c.dom.ls.LSSerializer;
import org.xml.sax.InputSource;
import org.xml.sax.SAXException;

/// XML as libvirt writes and reads it.
///
/// A document type is refused, so that no text can make the parser open a file or grow without end.
final class Xml {
  /// Layers of a disk lie in one another, up to 200 of them. The JDK allows 100 levels.
  private static final int DEEPEST = 1000;

  /// Creating a parser costs as much as parsing a definition.
  private static final ThreadLocal<DocumentBuilder> PARSER =
      ThreadLocal.withInitial(Xml::newParser);

  /// An element's start tag, after the parts of a document that may contain anything.
  private static final Pattern MARKUP =
      Pattern.compile("(?s)<!--.*?-->|<!\\[CDATA\\[.*?]]>|(<[^!?/](?:[^\">]++|\"[^\"]*+\")*+>)");

  private Xml() {}

  static Document parse(String xml) throws LibvirtException {
    try {
      return PARSER.get().parse(new InputSource(new StringReader(xml)));
    } catch (SAXException | IOException e) {
      throw new LibvirtException(
          LibvirtException.XML_ERROR, "libvirt's XML cannot be read: " + e.getMessage());
    }
  }

  static Document empty() {
    return PARSER.get().newDocument();
  }

  private static DocumentBuilder newParser() {
    try {
      DocumentBuilder parser = factory().newDocumentBuilder();
      // Without it, the parser prints each error.
      parser.setErrorHandler(null);
      return parser;
    } catch (ParserConfigurationException e) {
      throw new IllegalStateException(e);
    }
  }

  private static DocumentBuilderFactory factory() throws ParserConfigurationException {
    // The JDK's own, whatever else lies on the class path.
    DocumentBuilderFactory factory = DocumentBuilderFactory.newDefaultNSInstance();
    factory.setFeature(XMLConstants.FEATURE_SECURE_PROCESSING, true);
    factory.setFeature("http://apache.org/xml/features/disallow-doctype-decl", true);
    factory.setFeature("http://apache.org/xml/features/dom/defer-node-expansion", false);
    factory.setAttribute("jdk.xml.maxElementDepth", DEEPEST);
    factory.setAttribute(XMLConstants.ACCESS_EXTERNAL_DTD, "");
    factory.setAttribute(XMLConstants.ACCESS_EXTERNAL_SCHEMA, "");
    return factory;
  }

  static String text(Node document) {
    try {
      DOMImplementationLS writers =
          (DOMImplementationLS) DOMImplementationRegistry.newInstance().getDOMImplementation("LS");
      LSSerializer writer = writers.createLSSerializer();
      writer.getDomConfig().setParameter("xml-declaration", false);
      StringWriter text = new StringWriter();
      LSOutput output = writers.createLSOutput();
      output.setCharacterStream(text);
      writer.write(document, output);
      return text.toString();
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }

  /// Quotes the attributes in a result of [#text] as libvirt does. People edit a stored definition
  /// with `sed`, which must match whether or not Varve has changed it.
  static String withSingleQuotes(String text) {
    return MARKUP
        .matcher(text)
        .replaceAll(markup ->
            Matcher.quoteReplacement(
                markup.group(1) == null
                    ? markup.group()
                    : markup.group().replace("'", "&apos;").replace('"', '\'')));
  }

  static Optional<Element> child(Element parent, String name) {
    for (Node node = parent.getFirstChild(); node != null; node = node.getNextSibling()) {
      if (node instanceof Element element && name.equals(element.getLocalName())) {
        return Optional.of(element);
      }
    }
    return Optional.empty();
  }

  static List<Element> children(Element parent, String name) {
    return children(parent).stream().filter(each -> name.equals(each.getLocalName())).toList();
  }

  static List<Element> children(Element parent) {
    List<Element> found = new ArrayList<>();
    for (Node node = parent.getFirstChild(); node != null; node = node.getNextSibling()) {
      if (node instanceof Element element) {
        found.add(element);
      }
    }
    return found;
  }

  /// The elements at a path of names below `parent`.
  static List<Element> descendants(Element parent, String... path) {
    List<Element> found = List.of(parent);
    for (String name : path) {
      found = found.stream().flatMap(each -> children(each, name).stream()).toList();
    }
    return found;
  }

  /// Removes all children with this name.
  static void remove(Element parent, String name) {
    children(parent, name).forEach(parent::removeChild);
  }

  /// Appends a deep copy of an element, which may belong to another document.
  static void addCopy(Element parent, Element original) {
    parent.appendChild(parent.getOwnerDocument().importNode(original, true));
  }

  /// A new last child.
  static Element add(Element parent, String name) {
    Element child = parent.getOwnerDocument().createElementNS(null, name);
    parent.appendChild(child);
    return child;
  }
}
