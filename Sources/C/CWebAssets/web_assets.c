#include "web_assets.h"

// #embed is C23; clang accepts it as an extension in the older dialect that the package is compiled in.
#pragma clang diagnostic ignored "-Wc23-extensions"

const unsigned char *_Nonnull martlet_charts_js(void) {
    static const unsigned char text[] = {
#embed "Pages/charts.js" suffix(,)
        0};
    return text;
}

const unsigned char *_Nonnull martlet_dashboard_html(void) {
    static const unsigned char text[] = {
#embed "Pages/dashboard.html" suffix(,)
        0};
    return text;
}

const unsigned char *_Nonnull martlet_dashboard_css(void) {
    static const unsigned char text[] = {
#embed "Pages/dashboard.css" suffix(,)
        0};
    return text;
}

const unsigned char *_Nonnull martlet_dashboard_js(void) {
    static const unsigned char text[] = {
#embed "Pages/dashboard-parts.js" suffix(,)
#embed "Pages/dashboard-history.js" suffix(,)
#embed "Pages/dashboard-charts.js" suffix(,)
#embed "Pages/dashboard-cluster.js" suffix(,)
#embed "Pages/dashboard-doctor.js" suffix(,)
#embed "Pages/dashboard-jobs.js" suffix(,)
#embed "Pages/dashboard-local.js" suffix(,)
#embed "Pages/dashboard-query.js" suffix(,)
#embed "Pages/dashboard.js" suffix(,)
        0};
    return text;
}

const unsigned char *_Nonnull martlet_report_html(void) {
    static const unsigned char text[] = {
#embed "Pages/report.html" suffix(,)
        0};
    return text;
}

const unsigned char *_Nonnull martlet_report_css(void) {
    static const unsigned char text[] = {
#embed "Pages/report.css" suffix(,)
        0};
    return text;
}

const unsigned char *_Nonnull martlet_report_js(void) {
    static const unsigned char text[] = {
#embed "Pages/report.js" suffix(,)
        0};
    return text;
}
