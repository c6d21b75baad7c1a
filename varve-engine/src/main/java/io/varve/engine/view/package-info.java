// SPDX-License-Identifier: Apache-2.0

/// Views of an engine for single requests.
package io.varve.engine.view;
