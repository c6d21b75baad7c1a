// SPDX-License-Identifier: Apache-2.0

/// [io.varve.engine.view.Internals], the entry for Varve's own modules, and those of its services
/// that have no package of their own.
package io.varve.engine.view;
