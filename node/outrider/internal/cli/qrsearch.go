package cli

import (
	"iter"
	"math"

	"github.com/makiuchi-d/gozxing"
	multidetector "github.com/makiuchi-d/gozxing/multi/qrcode/detector"
	"github.com/makiuchi-d/gozxing/qrcode/decoder"
	"github.com/makiuchi-d/gozxing/qrcode/detector"
)

const (
	// candidatesMax bounds the finder patterns in a picture, since the library compares any three.
	candidatesMax = 300
	// cornerSetsMax bounds the sets of three finder patterns that are tried as the corners of a code.
	cornerSetsMax = 256
	// sizeTolerance is the fraction by which a code's side may differ from the measured one.
	sizeTolerance = 0.1

	// The side of a QR code, in modules.
	sideMin, sideMax, sideStep = 21, 177, 4
	finderSide                 = 7
)

// searchQR reads a code that the library's reader misses. That reader tries one set of three
// finder patterns and one size. But data can resemble a finder pattern, and rounding to whole
// pixels can give the wrong size. It panics beyond candidatesMax, and the library may panic too.
func searchQR(picture *gozxing.BinaryBitmap) (string, error) {
	pixels, err := picture.GetBlackMatrix()
	if err != nil {
		return "", errNoQR
	}
	candidates := 0
	count := func(gozxing.ResultPoint) {
		candidates++
		if candidates > candidatesMax {
			panic(errNoQR) // the library has no other way to stop
		}
	}
	tryHarder := map[gozxing.DecodeHintType]any{gozxing.DecodeHintType_TRY_HARDER: true}
	sets, err := multidetector.NewMultiFinderPatternFinder(pixels, count).FindMulti(tryHarder)
	if err != nil {
		return "", errNoQR
	}
	for _, corners := range sets[:min(len(sets), cornerSetsMax)] {
		for grid := range grids(pixels, corners) {
			if code, err := decoder.NewDecoder().Decode(grid, nil); err == nil {
				return code.GetText(), nil
			}
		}
	}
	return "", errNoQR
}

// grids samples the modules between three corners: first as the library does, which corrects
// perspective, and then without that correction for every size that fits.
func grids(pixels *gozxing.BitMatrix, corners *detector.FinderPatternInfo) iter.Seq[*gozxing.BitMatrix] {
	return func(yield func(*gozxing.BitMatrix) bool) {
		found, err := detector.NewDetector(pixels).ProcessFinderPatternInfo(corners)
		if err == nil && !yield(found.GetBits()) {
			return
		}
		topLeft, topRight, bottomLeft := corners.GetTopLeft(), corners.GetTopRight(), corners.GetBottomLeft()
		measured := gozxing.ResultPoint_Distance(topLeft, topRight)/topLeft.GetEstimatedModuleSize() + finderSide
		for side := sideMin; side <= sideMax; side += sideStep {
			if math.Abs(float64(side)-measured) > sizeTolerance*measured {
				continue
			}
			transform := detector.Detector_createTransform(topLeft, topRight, bottomLeft, nil, side)
			grid, err := detector.Detector_sampleGrid(pixels, transform, side)
			if err == nil && !yield(grid) {
				return
			}
		}
	}
}
