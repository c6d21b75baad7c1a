// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/// Marks a request field that contains a path, or a list of paths, on the server. Only an
/// administrator may set it, and over HTTP each path must be absolute.
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.RECORD_COMPONENT)
public @interface HostPath {}
