package delivery

import "outrider/mesh/lazyregexp"

// screenshotName matches the names that phones and desktops give screenshots in the
// supported languages. Browsers and TAK clients have no other way to tell.
var screenshotName = lazyregexp.New(`(?i)^(screen[ _-]?shot|bildschirmfoto|captura de pantalla|capture d.{2,3}cran|знімок екрана).*\.(png|jpe?g|webp|heic)$`)
